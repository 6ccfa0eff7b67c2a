//! Every section of the site file, with its key tables and what applies to it as a whole.
//!
//! A description's first paragraph introduces the section; the reference puts the others after the keys.

use strowger_api::site_spelling::{RENAMED_KEYS, RENAMED_VALUES};
use strowger_model::site::{CampaignSpec, MailboxOwner, MailboxSpec, NumberSpec, Target};

use super::Reference;
use crate::edit::schema::Section;
use crate::{
    acd, call_limits, campaign, campaign_content, cases, codes, crm_sync, desktop, external_crm, flow_test, hours,
    kinds, language, lookup, mailbox, parking, price, privacy, provisioning, public, read, report, ring_group, room,
    script, secure_dtmf, segmentation, tables, webhook,
};

pub(super) fn build() -> Reference {
    let mut reference = Reference::default();
    let doc = &mut reference;
    doc.section(
        "[cluster]",
        "Service addresses and failover. See [clusters and failover](../concepts/failover.md).\n\n\
         **Floating IPs.** A node adds each address that it holds as a /32 with a five-second lifetime, renewed \
         every second, so a dead daemon's addresses expire. It announces them by gratuitous ARP or IPv6 neighbour \
         advertisement; 127.0.0.0/8 needs none of this. An incoming BYE is answered only once it is committed, \
         within 5 s, so that UDP retransmission delivers an uncommitted one to the address's next holder.\n\n\
         **Routed addresses.** After a power or link failure, BFD withdraws the route in 300 ms, and the successor \
         announces its own. After a daemon crash or hang, the successor's route wins at once, and the old one \
         expires within 8 s. A node that is isolated from the quorum keeps each address, for its calls and for \
         emergency calls, until one of that address's routers reports a successor. If the routers lose that route \
         for 3 s while a session is up, the node announces the address again, with its old MED.\n\n\
         **Originated calls.** With either of these, the customer of an originated call keeps ringing through a \
         failover if the trunk has no account and no encryption, and its next hop (outbound proxy or destination) \
         is an IP address, over UDP. Local ringback replaces early media, and the carrier must accept a re-INVITE \
         after the answer. The call can still fail or ring twice if the customer declined just as the node died, \
         or if the carrier had the INVITE retried (3xx, 422, 488). On other trunks the leg is cancelled and \
         redialled, and a customer-first call ends as `node_lost`.\n\n\
         **Re-INVITE failover.** Calls are spread over the survivors, with draining nodes as a last resort. Each \
         endpoint gets a re-INVITE with a new Contact and SDP; it receives audio at once, and is heard once it \
         accepts. Ringing legs are cancelled and redialled, and unanswered callers are answered from the new \
         address. A UDP call continues unless the endpoint has a re-INVITE pending, and a TCP call if its Contact \
         accepts connections. After 491 or 500, the re-INVITE is retried for 40 s; 481 ends the call. Any other \
         rejection, or no response in 4 s, as behind NAT, starts leg recovery for a phone, and ends a trunk's call \
         within 32 s. If no party responds, the re-INVITEs are retransmitted first. The legs of unreachable TCP \
         phones, TLS phones and browsers are recovered too.\n\n\
         In this mode, requests sent to the failed address are lost. A lost hold causes one-way audio, and many \
         phones hang up after 32 s. A lost CANCEL leaves the call ringing until its timeout, and a lost BYE looks \
         like a lost phone. A survivor's call is also affected if the phone registered at the failed address: \
         audio continues, and signalling resumes once the phone answers OPTIONS from the new address or registers \
         again. Until then, 4 s without RTP start a recovery, a ringing offer is withdrawn without counting as \
         missed, and any other ringing call proceeds as unanswered.\n\n\
         **Leg recovery.** The other party hears hold music for up to 15 s, which counts as hold time. The phone \
         is redialled as soon as it has a working registration, so give it a backup server and keep-alives; a \
         drain may close its connection too. The softphone and phones that support Replaces resume without \
         ringing; others ring, as does a phone that was holding. Halfway through, another phone of the extension \
         will do. An agent's outside number is not redialled. The softphone detects a dead node within 5 s and \
         tries the other service addresses; under the site's public DNS name, the DNS record must drop failed \
         addresses.\n\n\
         If the phone does not answer, the customer of a queue, callback or campaign with a queue goes to the head \
         of the queue, even a full one, which counts the call once. In a consultation or conference, the remaining \
         parties are connected. A call to an extension gets no-answer forwarding, voicemail or an announcement, \
         and a call from one ends. The call keeps its recording and one CDR, which lists a requeue among its \
         transfers.",
        &[read::CLUSTER],
    );
    doc.section(
        "[[network]]",
        "A [separate network](../concepts/networks.md#separate-networks), such as a carrier circuit. Without this \
         section, two subnets on the same node count as two networks. Declare them if you use routed addresses, \
         policy routing or phone provisioning, or /32 aliases with re-INVITE failover. Any `[[network]]` turns \
         inference off. The remaining addresses form the default network, which provisioned phones use. Each \
         network can be dual stack.\n\n\
         **Address selection.** A leg uses one network for its source address, Via, Contact, SDP and media, as do \
         REGISTER, OPTIONS and NOTIFY. The first match decides: the network on which the peer called or \
         registered, the trunk's `network`, the longest prefix in `peers`, the subnet of the source address in \
         `ip route get PEER`, and the default network. `strowger doctor`, `site check` and `site apply` warn \
         about a trunk that no service address reaches. They use the routing table of each node that they \
         contact, and check a new DNS name only once it is applied. With routed addresses, the node file's \
         `bgp_peers` tells them which subnet belongs to a network.\n\n\
         **Address groups.** The nth addresses of all networks form a group, which one node holds. The smallest \
         network sets the number of groups; if your subnets are routed to each other, list all addresses in one \
         `[[network]]` to spread them independently. When one link of a node fails, its groups and calls move to \
         a node that has all links. If there is none, each group stays whole and waits for the link, and dead \
         phone detection still applies. A node that lacks a network gets a group only as a last resort, without \
         that network's address. Groups that a change joins move as soon as all their calls can fail over; groups \
         that it splits or reorders share a node until the earlier calls have ended. With `takeover = \
         \"reinvite\"`, a group is the addresses of one machine, so each node needs one on every network. A link \
         failure then moves no calls: drain the node.\n\n\
         **Emergency calls from an isolated site.** If the carrier still reaches both sites, it routes an \
         isolated node's service address to the successor. The node then uses its own address, the source in `ip \
         route get SBC`, for SIP and RTP on that trunk. The carrier and the node's firewall must allow that \
         address, without NAT. The carrier needs a network of its own, and `bgp_peers` must name each network's \
         routers, or the node gives up the phones' address too. Callbacks must go to the node's own address: a \
         registering trunk registers it, and for other trunks the carrier must add it as a failover destination. \
         If the phones' route to the successor returns before the node has quorum, an emergency call in progress \
         loses its audio and must be redialled.",
        &[crate::network::NETWORK],
    );
    doc.section(
        "[nat]",
        "A NAT router in front of all service addresses. Omit it if carriers reach them directly. See \
         [NAT](../concepts/networks.md#nat). External peers see the public address in Via, From, Contact, SDP and \
         registrations.\n\n\
         For service address *n*, counted from 0, forward UDP and TCP port 5060 + *n* to its SIP port, and the \
         *n*th equal share of the node file's `rtp` range to the same UDP ports. A share of 5,000 ports carries \
         1,250 calls. If needed, also forward TCP port 5160 + *n* to its TLS port, 5443 + *n* to its secure \
         WebSocket port, and 443 to the first address's HTTPS port, for remote agents. `strowger site check` \
         prints these forwards.\n\n\
         The order of the service addresses determines the ports, so append new ones, and then update the \
         forwards for the smaller RTP shares; calls continue. With `takeover = \"reinvite\"`, peers are told the \
         new ports at a failover. Remote phones must be configured manually.",
        &[public::PUBLIC],
    );
    doc.section(
        "[web]",
        "A single DNS name for the web UI, REST API and softphone. See \
         [remote agents](../operations/security.md#remote-agents).\n\n\
         **The agent desktop** is also served by every node at `https://NODE:8080/agent`, and locally at \
         `http://127.0.0.1:8080/agent`. It supports browsers up to two years old, is designed for 1366×680 and up, \
         and works from 400 pixels of width and with a second of network latency. Only its compact version can be \
         embedded in a frame. A link that ends in `/agent#token=TOKEN` logs in until the tab closes, so protect it \
         like the token.\n\n\
         Esc leaves a note or any other field, and capital-letter shortcuts need Shift. After text is typed \
         outside a field, Space and Enter press no button until Tab, Esc or a click. Single-key shortcuts are off \
         while a conversation is displayed. Clicking again before the screen responds does not repeat a command. \
         The desktop warns when the cluster has lost quorum and takes no new calls.\n\n\
         Spread agents across nodes: each pushes updates to 240 desktops, and further ones lag by up to two \
         seconds. The desktop fails over to other nodes when it is opened by IP address, or by a name that \
         resolves to the service addresses. Dismissing a certificate warning works for only one node, and so \
         breaks failover. A reverse proxy must pass WebSockets and handle failover itself. The softphone bypasses \
         it, so add the proxy's host to the tenant's `origins`.\n\n\
         **The softphone** of the desktop and the portal needs an extension without a `contact`, and HTTPS or \
         localhost for microphone access. It also needs IPv4 access to the `wss` and `rtp` ports of the service \
         addresses, and a trusted certificate there. It has its own SIP password, and uses Opus if the other party \
         supports it. The browser remembers that it is on, and the extension's other phones still ring.\n\n\
         One tab holds the softphone. A reload keeps a connected call, with its hold and mute, and if the tab \
         closes, another takes over after six seconds. If none returns within about 20 seconds (two minutes just \
         after a node failure), a queue's caller is requeued, and a ringing call counts as missed. While the \
         desktop shows **Reconnecting the call**, the caller may be on hold, and is requeued after 15 seconds.\n\n\
         **Desk phones.** Answering on screen cancels the ringing and calls the phone again with auto-answer, \
         which dialling uses too. Enable it with `auto_answer` for provisioned phones, the Call-Info or Alert-Info \
         setting on Yealink, Fanvil, Grandstream and Snom, or `sip_autoanswer=yes` in baresip 1.1 and later. Other \
         phones simply ring again. Agents whom a supervisor signed in at a different extension answer manually. \
         Holding and then resuming on the phone also ends an on-screen hold.",
        &[crate::web::WEB],
    );
    doc.section(
        "[[turn]]",
        "A [TURN server](../operations/security.md#turn) for agents whose network blocks UDP.",
        &[crate::web::TURN],
    );
    doc.section("[tenant]", "Company-wide settings.", tables::TENANT);
    doc.section(
        "[[extension]]",
        "Extensions and their credentials. See [extensions and phones](../pbx/phones.md). All phones of an \
         extension ring together. Dialling your own extension reaches the others, and a call can move between them \
         by INVITE with `Replaces` (RFC 3891).\n\n\
         **Columns.** `file`, `strowger extension import` and `site new --extensions-file` take these \
         columns, in any order and case. On reimport, an empty cell clears a setting, and an absent column keeps \
         it.\n\n\
         | Setting | Column | FreePBX | 3CX | Notes |\n\
         |---|---|---|---|---|\n\
         | Number | `extension` | `extension` | `Number` | required; `2001.0` is read as `2001` |\n\
         | Password | `password` | `secret` | `AuthPassword` | verbatim, except for surrounding whitespace |\n\
         | Name | `name` | `name` | `FirstName`, `LastName` | |\n\
         | Caller ID | `caller_id` | `outboundcid` | `OutboundCallerID` | must match a `[[number]]` or a trunk's \
         caller ID |\n\
         | Emergency caller ID | `emergency_caller_id` | `emergency_cid` | | |\n\
         | Pickup group | `pickup` | `namedpickupgroup`, `namedcallgroup` | | only the first group |\n\
         | Voicemail | `voicemail` | `voicemail`, `voicemail_enable` | `EnableVoicemail`, `VMEnable` | yes or no |\n\
         | Voicemail PIN | `voicemail_pin` | `voicemail_vmpwd` | `PIN`, `VMPIN` | 4 to 12 digits |\n\
         | Voicemail e-mail | `voicemail_email` | `voicemail_email` | `EmailAddress` | unless `VMEmailOptions` is \
         0 |\n\
         | Disabled | `disabled` | | `Disabled`, or `Enabled` | the row is skipped with a warning; `--replace` \
         also removes the extension if it was imported before |\n\
         | Unlisted | `unlisted` | | `HideInPhonebook`, `DontShowExtInPHBK` | hidden from the phonebook |\n\
         | Recording | `record` | `recording_in_*`, `recording_out_*`, `recording_ondemand` | `RecordCalls` | \
         `always`, `on-demand` or `never`. A rule for only some directions, or for 3CX's external calls only, is \
         reported and not imported. `file` takes only `record` itself |\n\
         | Follow Me | | `findmefollow_` + `grplist`, `enabled`, `pre_ring`, `grptime`, `needsconf` | | only in \
         `extension import`, also for the site file's extensions. Add the routes first; all numbers ring \
         simultaneously |\n\n\
         An import requires passwords, but generates them for non-SIP FreePBX extensions and for exports with a \
         voicemail column and no password column. Phones authenticate with the extension number, so reconfigure \
         those with another 3CX `AuthID`.\n\n\
         **Removal.** `site apply` reports remaining references to a removed extension. Removing an extension, \
         agent, queue or campaign destroys no user data:\n\n\
         - CDRs, recordings, statistics, customers, cases and campaign lists are unchanged.\n\
         - Callbacks are suspended until the same queue offers callbacks again.\n\
         - Voicemail is hidden until `voicemail_retention_days` expires.\n\
         - Forwarding, usage, provisioned phones, tokens, and webhook and report positions are inactive for 30 \
         days.\n\
         - A queue's waiting callers are disconnected. They count as `abandoned`, with `q850` 31 rather than 16.\n\n\
         `strowger site rollback` restores hidden and inactive data, and removed or replaced passwords. A name \
         that is added again inherits none of it. Only if you reapply the very file that you have just rolled back \
         do its extensions regain their passwords.\n\n\
         **Codecs.** G.722 and Opus pass through unchanged. They are offered only when the other party supports \
         them, in the caller's order, and a phone that rejects the offer is retried with all codecs. Queues and \
         IVRs answer with G.711. When an agent or extension then answers with the caller's G.722 or Opus, the \
         caller is moved to it by re-INVITE; if the caller declines, both use G.711. Callbacks and campaign calls \
         use G.711. Conferences, music, prompts and recordings work with every codec, at narrowband quality.\n\n\
         Legs with different codecs, for example after a transfer, are transcoded at a [CPU \
         cost](benchmarks.md#media-processing). `strowger call show` marks them, and \
         `strowger_rtp_transcoded_total` counts their packets. If a phone suppresses silence (VAD), Strowger fills \
         the gaps with comfort noise, also in conferences, monitoring and recordings, using RFC 3389 parameters if \
         they are sent. Office phones should not use ICE: baresip with `medianat=ice` has no audio with non-ICE \
         phones.\n\n\
         **BLF and presence.** A BLF key blinks while the extension rings, including for queue calls, and is lit \
         while it dials, waits, talks or holds. It is off when the extension is idle or unregistered. Pressing it \
         calls the extension or picks up the ringing call. It covers all phones of the extension and of any agent \
         signed in there, without revealing the other party. Phones must authenticate, and subscribe to `dialog` \
         (RFC 4235, `application/dialog-info+xml`) or `presence` (`application/pidf+xml`), which also shows DND. A \
         404 means that the target has no state, so the key only dials; a 403 means that the subscribing extension \
         has reached 500 subscriptions. For feature keys, see [`blf_keys`](site/provisioning.md).\n\n\
         **Display names.** A phone shows another extension's `name`, even on a call that is forwarded externally. \
         For an external party it shows the name of a known customer, inbound or outbound, or else the name from \
         the carrier; a withheld number is Anonymous. A prefix marks calls that return from a transfer or from \
         parking. Phones that support UPDATE (RFC 3311) refresh the name after a transfer or pickup. Names are \
         never sent to trunks.\n\n\
         **Auto-answer.** Paging, intercom and the calls of an agent with `auto_answer` carry `Call-Info` with \
         `answer-after=0`, `Alert-Info` with `info=alert-autoanswer`, and `Answer-Mode: Auto` (RFC 5373). The \
         phone must allow auto-answer. On phones that match a configurable `Alert-Info` text, such as Poly, map \
         `alert-autoanswer` to it. If a supervisor signs the agent in at a different phone, that phone rings \
         normally.\n\n\
         **Dead phone detection.** A phone that [did not respond to a call](sip.md#dead-phone-detection) gets \
         OPTIONS every 15 s. An authenticated caller that sent `Allow` or `Supported` gets OPTIONS after 3 s of \
         ringing, and then every 13 s; if it responds once and later stops for 10 s, the call ends.\n\n\
         During a call, a silent phone that responds to OPTIONS also gets a no-op re-INVITE, because a rebooted \
         phone responds too. This repeats after five silent minutes, or when the extension registers with a new \
         Call-ID. Holding and receive-only phones get their first after five minutes. An endpoint that has sent no \
         audio, `Allow` or `Supported` is presumed to be a test script that a probe would abort. Such a UDP caller \
         gets a retransmitted 200, and is probed only if no ACK follows within 5 s; outbound and failed-over legs \
         are probed after five minutes.\n\n\
         **Fax adapters.** An ATA is an ordinary extension. T.38 passes through if both sides accept it; otherwise \
         the call remains audio. When one side requests G.711, Strowger renegotiates the other too. Enable T.38 if \
         your carrier supports it. Otherwise allow only G.711, disable VAD and echo cancellation, and match the \
         carrier's A-law or µ-law, since conversion can slow fast faxes. T.38 is rejected in conference rooms and \
         during whisper or barge, and is recorded as silence.",
        tables::EXTENSION,
    );
    doc.section_with(
        "[[number]]",
        "DIDs and internal numbers. See [call routing](../concepts/call-routing.md) and [business \
         hours](../pbx/hours.md).\n\n\
         With the tenant's `country` and `area`, DIDs and `strowger cdr list --number N` match in any format: \
         `+4930123450`, `004930123450`, `4930123450`, `030123450` or `123450`. Separators, percent escapes and \
         URI parameters are accepted. A short number such as `4008` also matches `+49304008` and `0304008`.",
        &[read::NUMBER],
        &NumberSpec::new(Target::Queue("main".into())),
    );
    doc.section(
        "[[park]]",
        "Parking slots: transfer a call to a slot, then dial the slot from any extension to retrieve it. See [call \
         parking](../pbx/call-features.md#call-parking). Parked callers hear music on hold. If your phone consults \
         first, press Transfer again when you hear music; consulting an occupied slot retrieves its call. Parking \
         fails as busy if the slot is taken, the lot is full, or you already have four parked calls. External \
         callers cannot park or retrieve.",
        &[parking::PARK],
    );
    doc.section_with(
        "[[chat]]",
        "Web chat accounts. See [web chat](../channels/chat.md).\n\n\
         **The widget** is under 30 KB uncompressed, and with `async`, an unreachable server does not delay the \
         page. In its script tag, `data-chat` names the account, and is optional if there is only one. `data-lang` \
         (such as `de`) overrides the page's language. The CSS variable `--strowger-chat-color` sets the accent \
         colour, behind white text.\n\n\
         **Visitors** see an agent's `name`, but never the ID or internal notes. The name and e-mail address that \
         they give are shown as unverified, and select no customer or VIP tier. Their transcript, draft and unsent \
         messages survive a reload. A secret in local storage resumes the chat for up to seven days after it is \
         closed, unless **End chat** has removed it. Each side sees when the other is typing, but not the text. \
         The agent also sees whether the visitor has left, how long they have waited for a reply, and their page's \
         URL without query or fragment, which is kept in memory until the chat closes.\n\n\
         **Presence.** Chats are offered or transferred only to agents whose inbox is connected, by the desktop or \
         the API. The chat is online while one of them is signed in and has not chosen Not ready. About 20 s after \
         an agent closes the desktop, their chat offers are withdrawn without penalty, and accepted chats stay \
         until `reply_s` or `idle_s`. About 15 s after a visitor closes the tab or ends the chat, the agent gets \
         calls again, and the chat stays in the inbox or queue. A returning visitor gets the replies, and blocks \
         new calls again. A lost network counts as closing about 20 s later. A reload changes nothing, and after a \
         node failure both sides have 30 s to reconnect.",
        &[crate::account::ACCOUNT, crate::chat::CHAT],
        &strowger_model::site::AccountSpec::new(strowger_model::conversation::Medium::Chat),
    );
    doc.section(
        "[[page]]",
        "Paging groups of up to 100 members. See [paging and \
         intercom](../pbx/call-features.md#paging-and-intercom). Dial the number and speak after the tone; audio \
         is one-way. Members in a call or on DND are skipped, and their forwarding is ignored. The page waits up \
         to 2 s for slow phones, and stops ringing them after 5 s. It ends when the caller or the last member \
         hangs up, or after five minutes. Only extensions can dial a group, and it cannot be a transfer or \
         forwarding target. Multicast paging is not supported.",
        &[crate::paging::PAGE],
    );
    doc.section(
        "[[transcription]]",
        "Speech-to-text endpoints. See [transcripts](../contact-centre/recording.md#transcripts).\n\n\
         Voicemail is not transcribed, and secure DTMF input and paused audio never reach the engine. \
         Transcription starts five seconds after the call, and each result emits `transcript.finished`. Silence \
         is cut, because Whisper invents text for it. Each utterance is one request of at most 28 s, as 8 kHz \
         mono WAV. For failures, see [SW0790](../errors/SW0790.md).\n\n\
         Access to a transcript is the same as to its audio, and reading and searching are audited. A role with \
         number masking can neither read nor search runs of 7 or more digits, and one that sees no names sees no \
         text. Retention, legal hold and erasure treat a transcript like its recording, and a subject access \
         export includes it. It is stored in the replicated database and its backups; unlike audio, it is not \
         encrypted on the nodes.",
        &[crate::transcription::TRANSCRIPTION],
    );
    doc.section(
        "[[summary]]",
        "Language model endpoints that summarise contacts. See [summaries](../contact-centre/summaries.md).\n\n\
         A job starts when a call has been transcribed, or when a conversation that an agent handled is closed. It \
         sends the masked messages or transcript, the names of the outcomes, and for a review the scorecard. Internal \
         notes, side threads and attachments are not sent. Each result emits `summary.updated`. For failures, see \
         [SW0791](../errors/SW0791.md).",
        &[crate::summary::SUMMARY],
    );
    doc.section(
        "[[role_mapping]]",
        "Roles and scopes by the groups of the identity provider. See [single sign-on](../operations/single-sign-on.md).",
        &[crate::role_mapping::ROLE_MAPPING],
    );
    doc.section(
        "[[translation]]",
        "Languages of the desktop, portal, login and chat widget. English and Chinese are built in, as are German, \
         French, Spanish and Portuguese, which are model-translated. Phone prompts have [their own packs](site/language.md).\n\n\
         Start from `/page/language.json?preferred=en` on any node, and remove `code` and `names`. `name` is what the \
         language selector shows. A missing text comes from the built-in language of the same base tag, or else from \
         English, so a file can also just correct a few words. Keep placeholders such as `{name}`. In `desktop`, a text \
         with `{n}` may have plural forms: `{\"one\": \"…\", \"other\": \"…\"}`, and `zero`, `two`, `few` or `many`.",
        &[crate::translation::TRANSLATION],
    );
    doc.section(
        "[[keyword]]",
        "Phrases that send a call to review. See [transcripts](../contact-centre/recording.md#transcripts).\n\n\
         A match in a new transcript opens a review of the call's last agent, with a comment at each phrase. That \
         needs an agent, and a scorecard that is not another client's. `strowger transcript search --keyword \
         NAME` lists all matches.",
        &[crate::transcription::KEYWORD],
    );
    doc.section(
        "[[training]]",
        "Scripts of [training calls](../contact-centre/quality.md#training-calls).\n\n\
         Supervisors ring the agents of their queues, and agents can ring themselves. The trainee needs an idle \
         phone at an extension, but need not be signed in. Agents with `record = \"never\"` cannot take training \
         calls.\n\n\
         The phone shows `training`. The trainee answers with a greeting, and the caller then speaks each turn in \
         order. A reply ends with `#`, after `reply_s` or after `silence_s`, which takes up to 3 s more to \
         detect. The call ends after the last reply, or after an hour. It can be held at the phone, but not \
         transferred. The recording has the script on the customer's channel, and is transcribed like a call of \
         the trainee's queues.\n\n\
         There is no CDR and no `call.*` event, so nothing reaches call statistics, statements, timelines or an \
         external CRM. The events are `training.started`, `training.answered` and `training.ended`. The wallboard \
         and `strowger_calls` omit the call, while the live call list, AMI and CSTA show it as a call of the \
         phone. A Ready trainee is Not ready with the reason `training` for the duration, so the time is not \
         occupancy.\n\n\
         The score is in no quality score, target or statement, and clients see neither the call nor its \
         recording. Training time and mean scores are in `strowger training report` and the HTML report, and are \
         kept for `cdr_retention_days`.",
        &[crate::training::TRAINING],
    );
    doc.section(
        "[[fax]]",
        "Fax lines. See [fax](../channels/fax.md).\n\n\
         **Receiving.** Each fax is an interaction with a PDF attachment, so retention, erasure, access scope and \
         backup apply to it. Agents can transfer a misdialled fax call to the line's number. If the call drops or \
         a page is rejected as unreadable, the complete pages are delivered, marked `partial`. A call without any \
         page leaves only its CDR.\n\n\
         **Sending.** Outbound routes and spending limits apply as for any call, but the do-not-call list does \
         not. A bilevel TIFF of 1728 pixels at standard or fine resolution is sent pixel for pixel; other pages \
         are fitted to fine resolution.\n\n\
         **Limits.** A document has at most 100 pages and 10 MB: a larger one is refused, and reception stops as \
         `partial`. A TIFF page may have 40 megapixels. A conversion is refused after 20 CPU seconds; each node \
         runs two at a time, and further requests wait. A fax call ends after two hours.\n\n\
         Each fax runs in a child process, `strowgerd fax-modem`, with resource limits and without the daemon's \
         capabilities. Its pages are in the temporary directory during the call. Only this process loads \
         libspandsp 0.0.6 (LGPL-2.1); `STROWGER_SPANDSP` in the daemon's environment overrides the library's path.",
        &[crate::fax::FAX],
    );
    doc.section(
        "[[room]]",
        "Dial-in conference rooms. See [conferences](../pbx/call-features.md#conferences). Extensions and trunk \
         callers can dial in or be transferred through any node; unauthenticated callers cannot. A lone \
         participant hears music. Except for static devices, one extension may occupy at most three seats, and \
         never all. The first participant's CDR lists everyone, and the other CDRs reference it in `joined`.\n\n\
         **Transfer into a room.** Hold the guest, dial the room on a second line, enter the PIN and complete the \
         transfer, from either line or through CTI. The guest takes your seat without a PIN, always as a \
         participant. If you were the last moderator, `wait_for_moderator` applies, but `end_with_moderator` does \
         not. If the room is locked, or the guest would take the seat reserved for a moderator, the transfer fails \
         with 486 and you keep both calls. After a blind transfer, or one completed at the PIN prompt, the guest \
         enters the PIN. A single-line consultation (`*2` or the API) with a room acts as a blind transfer. Nobody \
         can be transferred into a locked room, or out of a moderated or recorded one.",
        &[room::ROOM],
    );
    doc.section(
        "[[queue]]",
        "Call queues. See [queues](../contact-centre/queues.md) and [ACD routing](../concepts/agents.md).\n\n\
         DTMF is accepted as RFC 4733 events, SIP INFO (`application/dtmf-relay`, `application/dtmf`) or in-band \
         tones. A digit that is sent in two ways counts once, and unassigned digits are ignored.",
        tables::QUEUE,
    );
    doc.push_str("\nEach entry in `relax`:\n");
    doc.table(&[acd::STEP]);
    doc.section(
        "[[client]]",
        "An outsourcer's client companies. See [clients](../crm/clients.md).\n\n\
         Every call belongs to queues, agents, and at most one campaign and one client. This attribution is stored \
         with the call, and access, search, recording rules, transcription, sampling, statistics, statements and \
         reports all use it. An inbound call belongs to the queues that it entered, and to the client of the \
         dialled number, or else of its first queue that has one. A campaign call belongs to the campaign's \
         client, or else its queue's. A manual outbound call has no queue, and belongs to the client of the \
         dialling extension.\n\n\
         A signed-in agent who receives a queue or campaign call by transfer, from a parking slot or in a \
         conference gets an answered call, talk time, wrap-up, an outcome and reviews, and `cdr list --agent` \
         finds the call. A consultation that never connects the agent to the customer does not count. The call \
         stays with its queue or campaign and its client, whose wrap-up time, outcomes, supervisors and statement \
         apply; to hand it to another team's supervisors and outcomes, transfer it to that team's queue. A \
         receiver who is still on another queue call when this one ends gets no wrap-up, and the outcome is \
         optional. An agent wraps up one call at a time, so a call that interrupts a wrap-up with a required \
         outcome records `none given`.\n\n\
         `client` in an `[[outcome]]`, `[[script]]`, `[[faq]]`, `[[scorecard]]` or `[[webhook]]` assigns it to \
         that client; without it, outcomes, scripts and FAQs are shared. On a call, an agent gets the shared ones \
         and those of the queue's client, or else of the call's. An idle agent searches the FAQs of all their \
         clients. Each client can have 200 outcomes, with the same names as other clients'; `strowger site` \
         commands call them `acme:order`. All FAQs together hold 10,000 entries.\n\n\
         A client's `reader` sees its statistics, calls, abandoned callers, CDRs, recordings, cases, statements, \
         FAQ and quotas. Its `supervisor` also manages its calls, campaigns, DNC list, queues, hours, IVR menus \
         and dedicated agents, whom it can invite and sign in at their extensions. Its `admin` also manages \
         outcomes, the FAQ, 50 scripts, 20 scorecards, two webhooks, and 50 tokens and non-agent users, which \
         belong to the client. Its webhooks need a public HTTPS URL, and it cannot change them while masking \
         applies to supervisors. Its agents get the desktop, with the directory and customer search restricted to \
         the client. Their login is suspended while a queue, loan, `relax` step or campaign could give them \
         another client's calls.",
        tables::CLIENT,
    );
    doc.push_str("\nEach entry in `price`:\n");
    doc.table(&[price::PRICE]);
    doc.section(
        "[[ring_group]]",
        "Extensions that ring for one number. See [ring groups](../pbx/call-features.md#ring-groups). Members on a \
         call still ring. Those that are unregistered, on DND or forwarding unconditionally are skipped, and other \
         forwarding is ignored. For guest calls or business hours, point a `[[number]]` at the group.",
        &[ring_group::RING_GROUP],
    );
    doc.section(
        "[[menu]]",
        "IVR menus (auto attendants). See [IVR](../pbx/ivr.md). A digit interrupts the prompt, and an unassigned \
         digit counts as no input. A caller whose chosen target fails returns to the menu. The rest of this \
         description also applies to [flows](site/flow.md).\n\n\
         Numbers, queue exits and ring groups can all target an IVR. Callers from a queue keep their position if \
         they are routed back to one. A site may have 500 menus and flows, and a flow 64 steps. After 200 prompts, \
         a call ends with an announcement.\n\n\
         **Validation** rejects failing tests, unknown targets, missing audio, TTS failures, variables that are \
         never set, menus without keys, flows without a final destination, and no-input loops, even through queues \
         and ring groups. `strowger site check` also reports unreachable menus and flows. If a configuration \
         change replaces the prompt that a caller is hearing, the caller restarts at the first step. If it removes \
         the menu or flow, the dialled number is routed again.\n\n\
         **CDRs and events.** `strowger call show` names the current menu or flow. Each adds a `menu` part to the \
         CDR, with time and digits. Hanging up there counts as `self_service` after input, and otherwise as \
         `abandoned`; a call that a flow ends is `answered`. Entry emits `call.menu`, and accepted input emits \
         `call.menu_answered`.",
        &[script::MENU],
    );
    doc.section(
        "[[flow]]",
        "IVR flows, which collect input and branch before routing a call. See [IVR](../pbx/ivr.md). Limits, \
         validation and CDRs are as for [menus](site/menu.md). Variables are shared between flows.\n\n\
         **Call data.** Digits, lookup results, bot data and `set` variables are attached to the call. Secure \
         input, survey answers and variables whose name starts with `_` are not; of these, only secure input is \
         also kept out of the CDR's segments and the events. Call data follows the caller through queues, \
         transfers, callbacks and failover. Agents see it in the screen pop, `screen_pop_url` can use each \
         variable as a placeholder, and calls and CDRs have it as `call_data`, with the caller's menu choices as \
         `ivr_path`. These variables come from the carrier, and are read only from trunks:\n\n\
         - `diverted_from`: the last number that diverted the call, from Diversion or else History-Info, in E.164 \
         where possible; `anonymous` if it asked for privacy.\n\
         - `originally_called`: the first such number.\n\
         - `diversion_reason`: `unconditional`, `user-busy`, `no-answer`, `unavailable`, `deflection`, another \
         reason of RFC 5806, or `unknown`.\n\
         - `verstat`: the carrier's STIR/SHAKEN result, which is `passed`, `failed` or `none`.\n\
         - `attestation`: `A`, `B` or `C`.\n\n\
         Strowger does not verify Identity signatures itself. A caller ID that `failed` identifies no customer, is \
         not available to lookups as `{caller}`, and is not presented on forwarded calls. Test such routing with \
         `data` in a `[[flow_test]]`.\n\n\
         Call data is retained and erased with its CDR. An attended transfer does not copy it into a call of \
         another customer or client. Its values are masked for wallboard (reader) tokens, and for roles that may \
         not see customer names, whose screen pop URLs leave these placeholders empty.\n\n\
         **Post-call surveys.** When the agent hangs up, the caller enters the queue's `survey` flow, and the \
         agent starts wrap-up. Tell callers in the first prompt that they may hang up. Answers, even from \
         incomplete surveys, are stored under their `variable` names in the CDR's `survey` and the customer's \
         timeline. A `score` of 1 to 5 feeds the queue and agent statistics `surveys` and `satisfied_permille` \
         (the share of 4 and 5), and emits `call.surveyed`. The CDR shows a transfer, which statistics ignore. \
         There is no survey if the caller was already surveyed in this call, the agent transfers, or a command \
         ends the call.",
        &[script::FLOW],
    );
    doc.push_str(
        "\n\
         Each entry in `steps` has one action (`play`, `say`, `ask`, `record`, `when`, `hours`, \
         `set`, `lookup`, `bot` or `goto`):\n",
    );
    doc.table(&[script::STEP, script::record::KEYS]);
    doc.section(
        "[[bot]]",
        "[Voice bots](../integration/voice-bots.md) for the `bot` step of a flow. They speak the [stream \
         protocol](protocols/voice-bot.md).\n\n\
         A bot that a campaign leads to has a circuit breaker. A callee counts as not reached if the bot never \
         responded, or failed within 20 s of its first response, unless an agent took over or a survey question \
         was answered. End a short session with close code 1000 or a handover.\n\n\
         An error before any response opens the breaker at once, and three timeouts in a row before any response \
         do too. These attempts are refunded. The breaker also opens after three of the following in a row, which \
         are refunded only then: a hangup in silence, an error within 20 s of the first response, or any failure \
         on the redial of a refunded task. A task gets three refunds. The call remains in its history and counts \
         for `calls_per_customer`, and the redial waits for `retry_s`.\n\n\
         While the breaker is open, campaigns whose flows lead to the bot wait, `blocked_by` quotes the error, \
         and a failed session cancels their ringing calls. Inbound callers still try the bot. The leader probes \
         it after 2, 4, 8 and 16 s, then every 30 s, and after `site apply`.\n\n\
         After a successful probe, these campaigns place one trial call at a time. The breaker closes when a real \
         session ends without an error or lasts 20 s; its first response suffices if the failed sessions had \
         none. Each failed trial doubles the delay before the next probe, up to 5 minutes.",
        crate::stream::BOT,
    );
    doc.section(
        "[[stream]]",
        "[Listen-only streams](../integration/voice-bots.md#listen-only-streams) of recorded calls. They speak \
         the [stream protocol](protocols/voice-bot.md#listen-only-streams).",
        crate::stream::STREAM,
    );
    doc.section(
        "[[language]]",
        "Prompt packs: system prompts, numbers, dates and times in another language. See \
         [languages](../pbx/prompts.md#languages). A pack is a directory beside the site file, which `strowger \
         site check` validates. It has these files:\n\n\
         - `words`: one word per line, followed by its text if that differs, as in `a A`.\n\
         - `rules`: how words combine. See the [French example](../examples/french/rules).\n\
         - `said`: tests that must pass, such as `number 21 = vingt et un`.\n\
         - Optional recordings, such as `vingt.wav`, or failing that `vingt.WAV`, `vingt.wav49` or `vingt.gsm`.\n\n\
         Unrecorded words are synthesised on apply. Recordings let one speaker voice both prompts and values, also \
         in English, with the name `en`.\n\n\
         **Rules** use ICU's RBNF syntax. Each covers the numbers from its base value up to the next rule's.\n\n\
         - `20:` is a base value. If it is omitted, it is the previous one plus one. `60/20:` has radix 20, so 71 \
         is 60 and 11.\n\
         - `<<` and `>>` are the quotient and the remainder: 3 and 45 for 345 under `100:`.\n\
         - `<%et<` and `>%et>` are the same, using the rule set `%et`, and `=%et=` is the whole number.\n\
         - `[ … ]` is omitted when the remainder is zero.\n\
         - `+` joins words, as in `[>%ein>+und+]zwanzig`.\n\
         - `-x:` is the rule for negative numbers, and `x.x:` for decimals, which are spoken digit by digit.\n\
         - `#` starts a comment line.\n\n\
         [CLDR](https://cldr.unicode.org/) has rules for about eighty languages. Copy `%spellout-cardinal` and its \
         dependencies, and add `%number: -x: moins >>; x.x: << virgule >>; 0: =%spellout-cardinal=;`.\n\n\
         Define only the other sets that you need. `%eur`, `%usd` and `%cny` get hundredths, such as 1250 for \
         €12.50, and the TTS engine reads currencies that have no set. `%money` gets amounts without a currency, \
         `%date` gets 1224 for 24 December, and `%time` gets 1530 for 15:30. The formats `digits` and `text` need \
         only `%number` and the words `a` to `z`. The optional word `not-spoken` plays when in-call synthesis \
         times out.\n\n\
         **System prompts.** To be the `language` of a queue, voicemail box, conference room or number, a pack \
         needs `%number`, and a line in `words` for each system prompt (as in `node/sounds/en/words`) from \
         `position` to `phone-rings`, such as `mail-deleted Message supprimé.` `site check` lists missing ones. \
         The text `-` omits a sentence fragment. `en` and `zh` always use the built-in system prompts, and \
         voicemail e-mails for other languages are in English.\n\n\
         The prompts after `phone-rings` are optional, and cannot be `-`. One that the pack lacks plays in \
         English, except that the voicemail hints `mail-operator`, `mail-keep-choice` and `mail-options-choice` \
         are skipped. After an upgrade, apply a German site again to synthesise the prompts that the release adds.\n\n\
         The optional rule set `%count` says numbers before a noun. For genders or several plurals, \
         `%count-minutes`, `%count-mail-new-messages`, `%count-mail-old-messages` and `%count-agent-callers-wait` \
         say number and noun together, as in `%count-minutes: 1: jedna minuta; 2: dvě minuty; 3: =%number= minuty; \
         5: =%number= minut;`.",
        &[language::LANGUAGE],
    );
    doc.section(
        "[[flow_test]]",
        "IVR tests with a simulated caller. They run on every check and apply, and the site file is rejected if \
         one fails. See [IVR](../pbx/ivr.md#verify). Tests ignore canaries, so test a candidate by its own name.",
        &[flow_test::FLOW_TEST],
    );
    doc.section(
        "[[lookup]]",
        "Lookups (data dips) for IVR flows. See [lookups](../integration/lookups.md).\n\n\
         A lookup neither plays audio nor answers the call, and DTMF digits are buffered for the next prompt. \
         Requests must have no side effects, because failover repeats them. The event `call.looked_up` reports \
         each result without the key. The metrics are `strowger_look_ups_total`, by outcome, and \
         `strowger_look_up_seconds_total`.\n\n\
         A PIN or card number from secure DTMF capture is valid if the lookup finds it. Such lookups are never \
         cached, and require `https`, or `ca_file` with `line`, except on loopback. With `url`, Strowger posts \
         `{\"key\": \"C7/4711\"}` to the URL without `{key}`, which keeps the digits out of access logs. With \
         `line`, the request has `\"secret\": true`, and digits in error messages are masked. Check that your web \
         server and slow-query logs omit these keys. Test them with `strowger ivr test`, because \
         `strowger lookup test` puts the key in the URL.\n\n\
         A case action queries a lookup without its cache, with a timeout of five seconds, and repeats the \
         request if the response is lost. An unknown key fails the action. Otherwise the rules for [webhooks in \
         case actions](site/webhook.md) apply.",
        &[lookup::LOOKUP],
    );
    doc.section(
        "[[crm_sync]]",
        "Periodic customer imports. See [CRM sync](../integration/crm.md#sync-customers).\n\n\
         The table has the columns of a customer import, and any import file with an ID column works. `id` is \
         required, and extra columns become custom fields. Unchanged rows are skipped, so local edits survive \
         until the source row changes, and a sync of zero rows means that nothing changed. A sync never deletes \
         customers or touches fields that it has no column for, so tables can overlap. After \
         `strowger customer remove`, a customer returns if a source still has the row.\n\n\
         The leader syncs one table at a time, at lower priority than calls. Failover restarts the sync. Rejected \
         rows do not block others, and are retried on every sync. A failed sync keeps existing customers, and is \
         retried with backoff from one minute; three failures raise [SW0662](../errors/SW0662.md). A sync is \
         limited to a million rows, 1 GiB, one hour and 10,000 rejected rows.\n\n\
         Pagination needs no keys if the API provides a `Link` header with `rel=\"next\"` (also for CSV); a URL \
         in `@odata.nextLink`, `nextRecordsUrl`, `paging.next.link`, `links.next`, `_links.next.href`, \
         `next_page` or `next`; or a cursor in `paging.next.after` (HubSpot) or `nextPageToken` (Google). \
         Otherwise, set `next_page`, `page_parameter` or both.\n\n\
         A page without a recognised successor is the last. If it indicates more rows, through a field such as \
         `has_more`, or on the first page `next_cursor` or `total`, the sync fails. Not every API has such a \
         field, so check the row count after the first sync. The sync also fails on a link to another origin, a \
         loop, a JSON page above 16 MiB, or more than 100,000 pages.\n\n\
         After a 429, a 5xx, a connection error or a truncated body, a page is retried seven times within a \
         minute, or after a `Retry-After` of under five minutes. The first page is retried only twice, unless it \
         is rate-limited.",
        &[crm_sync::CRM_SYNC],
    );
    doc.section(
        "[[crm]]",
        "Caller identification from an external CRM, and call write-back. See [connecting your \
         CRM](../integration/crm.md).\n\n\
         Verified caller IDs are looked up in the background, and the response is stored as a customer. During an \
         outage, the lookup's circuit breaker applies, and agents see the last data, dated if it is over an hour \
         old. With `client` or `queues`, the customer `4711` of the CRM `own` becomes `own:4711`. Customers from \
         a client's CRM belong to that client.\n\n\
         Write-back posts each external call after wrap-up, as a JSON object with the `type` `call.written`. It \
         is signed like a [webhook](site/webhook.md), with `id` as the `webhook-id`, and responses count as for \
         webhooks. The fields are `id`, `call`, `direction` (such as `in`), `number`, `customer`, `client`, \
         `queue`, `agent`, `started_at`, `answered_at`, `ended_at` (RFC 3339), `wait_ms`, `talk_ms`, \
         `disposition`, `outcome`, `note`, `survey` (answers by name), and `recording` with `id`, `url` and \
         `ends_at`.\n\n\
         Delivery is at least once. Calls are ordered per customer, so a failing call blocks only that \
         customer's, and up to four requests run at once. During an outage, calls stay queued while their CDRs \
         are retained, [SW0665](../errors/SW0665.md) is raised, and the console lists the backlog.\n\n\
         Internal calls, calls that were rejected or failed before reaching a queue, and later note edits are not \
         sent. `customer` is omitted if it belongs to another client's CRM. A CRM with `queues` gets no recording \
         of a call that was also answered in another queue. A call that belongs to two clients goes to neither's \
         CRM.",
        &[external_crm::CRM],
    );
    doc.section_with(
        "[[mailbox]]",
        "Voicemail boxes. See [voicemail](../pbx/voicemail.md).\n\n\
         **Leaving a message.** Call forwarding takes precedence over voicemail, transfers recall first by \
         default, and emergency callbacks keep ringing. `*` and an extension reach its box directly, also in \
         blind, attended and API transfers and in call forwarding; the API also takes `mailbox:1001`. `#` skips \
         the greeting or ends the message. The caller hears confirmation only once two nodes, or the only node, \
         have stored it. A new message emits `mailbox.message`.\n\n\
         A recording without speech is discarded before it causes MWI, an e-mail or a callback, and a caller who \
         is still on the line is told. This covers digital silence, missing RTP, clicks, and steady noise or hum \
         up to about -30 dBFS. Speech is anything that rises 4 dB above the recording's own noise floor for 80 ms, \
         so one quiet word counts, and so do background voices and tones. In doubt, the message is delivered: when \
         part of its audio is missing, as after a failover, or when no node has checked it within 15 s.\n\n\
         **Retrieving messages.** `*97` plays new messages first. The options are behind 0, and `*` returns from \
         them.\n\n\
         | Digit | At a message | In the options |\n\
         |---|---|---|\n\
         | 1 | replay | record the unavailable greeting |\n\
         | 2 | next | record the busy greeting, for busy, declined and DND; without it, the unavailable greeting \
         plays |\n\
         | 3 | delete | |\n\
         | 4 | call back | record a temporary greeting, which overrides both; `*97` reminds you of it |\n\
         | 5 | forward: enter the extension and `#` | change the PIN: enter 4 to 12 digits and `#`, twice |\n\
         | 6 | keep: it counts as heard and does not expire | delete the temporary greeting |\n\
         | 9 | record the unavailable greeting | |\n\n\
         Greetings last 2 to 60 s, and are replicated and backed up like messages. In the console, CLI and API, an \
         extension's messages are accessible to its agent and to administrators, and a queue's to its supervisors.\n\n\
         **MWI.** Phones must subscribe to `message-summary` (RFC 3842). Provisioned Yealink, Snom and small \
         Grandstream phones do so automatically. A subscription always reports the total of the extension's own \
         and shared boxes.\n\n\
         **Limits.** A message lasts up to five minutes, and ends after ten seconds of silence. A box holds 100 \
         messages and the cluster 200 hours; further callers hear an announcement. Unauthenticated callers may \
         fill half of that, and one extension a quarter, unless it is a static device.\n\n\
         Messages are encrypted and stored like recordings, and are included in backups. While every node that \
         holds its audio is down, a message is announced as missing and stays new. Removing those nodes loses the \
         audio permanently, which lists and `strowger doctor` report: call back, and delete the message.",
        &[mailbox::MAILBOX],
        &MailboxSpec::for_owner(MailboxOwner::Extension("1001".into())),
    );
    add_desktop_sections(doc);
    doc.section(
        "[[target]]",
        "KPI goals that are checked daily. See [targets](../contact-centre/reports.md#kpi-targets).\n\n\
         Each is checked just after midnight in the tenant's time zone, and at once when its goal is new or \
         changed. After a cluster outage, up to 31 missed checks are made up. Values are rounded to 0.1 %.\n\n\
         A target is `pending` until its first check. `breached` raises [SW0880](../errors/SW0880.md), emits \
         `target.breached` and sends the e-mail, on each such day. `met` clears the alarm, with the event \
         `target.recovered`. With `low_sample`, the sample is below `min_sample` and an earlier breach stands, so \
         Friday's alarm outlasts a closed weekend.\n\n\
         History and reports are computed from stored statistics, and judged by the current goal. The console's \
         `:targets` list and the HTML report show the results; Enter on a target or its alarm opens the calls. A \
         target can also guard an IVR canary.\n\n\
         Administrators define up to 500 targets. A token that is limited to queues sees those that cover only \
         its queues. Clients see none, because their agreed levels are in statements.",
        &[crate::kpi::TARGET],
    );
    doc.section(
        "[[canary]]",
        "Gradual release of a menu or flow. See [canaries](../pbx/ivr.md#release-a-change-with-a-canary). Define \
         the new version under its own name. To finish the release, point the baseline's references at the \
         candidate, and remove the canary. A site has up to 16 canaries.\n\n\
         Every route to the baseline is split, whether from a number, another menu, an overflow or a transfer. \
         Only the candidate itself can still route to the baseline, as a fallback. A call keeps its version, which \
         `strowger why CALL` names.\n\n\
         A rollback raises [SW0881](../errors/SW0881.md), emits `canary.rolled_back`, is written to the audit log \
         and is e-mailed to the target's recipients. Callers already in the candidate finish it. The site file is \
         not changed: the rollback is replicated state, and holds through failover, `site apply` and edits until \
         you restart the canary or name another candidate. It even survives removing and restoring the canary \
         within 30 days. While a canary runs, editing the candidate or its list of targets resets the samples; a \
         new percentage does not.",
        &[crate::kpi::CANARY],
    );
    doc.section(
        "[[saved_report]]",
        "An SQL query with a chart. See [saved reports](../contact-centre/sql.md#run-and-save-a-query).\n\n\
         A site may have 100, and `strowger site check` validates their SQL. They appear on the report page and \
         in `strowger report html`, with up to 400 rows each. One that fails shows its error, and the page starts \
         no further report after 45 s. HTML shows `average_wait_s` as \"Average wait (s)\", and up to six \
         decimals.\n\n\
         Tables are filtered and masked before the SQL reads them; `--queue`, `--client` and the key `client` \
         narrow them further. A login that is scoped to queues or a client sees its own calls, conversations, \
         reviews, cases, campaigns and agents, but no customers, on-site visits, records of a customer or client, \
         trunks or site settings. A team lead sees the same for the teams' agents, without campaigns and \
         unanswered calls. A reader sees no customers, on-site visits, records or leads; without a client, also \
         no cases, customer IDs, subjects, call data or survey answers. `[privacy]` masks numbers and e-mail \
         addresses, and with `none` also names, free text and custom field values.\n\n\
         A hidden table is empty, and a report that reads it has a warning. Masked numbers and IDs stay distinct \
         in `GROUP BY` and joins, but cannot use an index. All viewers see a report's title and the constants in \
         its result, unless `client` hides it.\n\n\
         Rows of `queue_visits`, `outcomes` and `surveys` belong to their own queue, as in `strowger stats`, so \
         use them for per-queue figures. `calls` and `conversations` have every contact that passed through the \
         queue, with its last queue, agent and outcome. Of a contact that is shared between clients, each sees \
         only its rows in the first three tables, without customer, campaign and `answers`.",
        &[crate::saved_report::SAVED_REPORT],
    );
    doc.section(
        "[[report]]",
        "Scheduled reports. See [reports](../contact-centre/reports.md#scheduled-reports).\n\n\
         One node writes each report five minutes after its day, week or month ends, starting with the current \
         one. Files are named like `daily 2026-11-22.xlsx` or `weekly 2026-W47.html`. An HTML report links to \
         calls only if the site has a public name, and omits saved reports, which are scheduled individually.\n\n\
         Each period is a job, which is delivered to the directory and then by e-mail. An outage raises \
         [SW0674](../errors/SW0674.md), and the periods wait. One that is rejected, cannot be generated or is \
         over 35 days late becomes a dead letter. `strowger job retry --type report` generates it again for all \
         current recipients, with the same `Message-ID`.",
        &[report::REPORT],
    );
    doc.section(
        "[[webhook]]",
        "Event delivery over HTTP. See [webhooks](../integration/webhooks.md).\n\n\
         Each request carries one [event](events.md), and `call.ended` includes the CDR as `record`, as in \
         `strowger cdr show CALL --json`. The headers are `webhook-id` (the event's ID), `webhook-timestamp` (the \
         Unix time of sending) and `webhook-signature` (`v1,` and the base64 HMAC-SHA-256 of \
         `ID.TIMESTAMP.BODY`). Delivery starts with the events after the webhook is applied, and is at least \
         once, also across failover.\n\n\
         A 2xx response counts as delivered. After 400, 413 or 422, the event becomes a dead letter and delivery \
         continues; after twenty 400s in a row it pauses, and each failed probe is another dead letter. A retried \
         dead letter keeps its `webhook-id`, and arrives after newer events.\n\n\
         Delivery pauses with [SW0672](../errors/SW0672.md), for `Retry-After` if given, after a failed \
         connection or the status 3xx, 401, 402, 404, 405, 407, 410, 429, 502, 503, 507, 509 or 511. Any other \
         status, or a timeout of 15 seconds, is retried. If an event keeps failing like that for half a minute, \
         one of the next three is tried. When that succeeds, the events that it passed become dead letters, so \
         that none arrives out of order.\n\n\
         A case action posts `{\"type\": \"case.action_request\", \"id\": \"act_5c1f\", \"action\": \"order\", \
         \"case\": {…}}`, signed and masked like an event. `case` is the case at the time of the attempt, as in \
         `GET /v1/cases`. Respond with 2xx within 15 seconds, and at most 16 KiB of JSON. Each webhook or lookup \
         gets two requests at a time, in order per case. An outage raises [SW1288](../errors/SW1288.md).\n\n\
         The action's `store = {order = \"order.id\"}` copies `PO-7` from the response \
         `{\"order\": {\"id\": \"PO-7\"}}` to the case field `order`, once. A field that the response omits is \
         cleared. The action fails, and stores nothing, if all are missing or a value does not fit its field's \
         `type`.\n\n\
         If a timeout or node failure loses the response, or its status is 5xx other than 503, the action becomes \
         `unknown`: check the receiver, and then retry or discard the job. With `idempotent = true`, the action \
         is repeated instead, and the receiver must deduplicate and return its first response. Every attempt of a \
         run, including a manual retry, has the same `id` and `webhook-id`.",
        &[webhook::WEBHOOK],
    );
    add_channel_sections(doc);
    doc.section(
        "[[credential]]",
        "API keys, Basic authentication and OAuth 2 for outbound HTTPS requests. See \
         [authentication](../integration/crm.md#authenticate-with-an-api-key-or-oauth-2).\n\n\
         Signed requests keep their signatures. An OAuth 2 credential can also log in to a mailbox. Failures \
         appear in the integration's alarm, with the `AADSTS` code if the server is Microsoft Entra ID.",
        &[crate::credential::CREDENTIAL],
    );
    doc.section("[[agent]]", "Agents, with their queues and skills.", &[acd::AGENT]);
    doc.section("[[skill]]", "Valid agent skills. If none are declared, any skill name is accepted.", &[acd::SKILL]);
    doc.section(
        "[[team]]",
        "Valid teams. If none are declared, any team name is accepted.\n\n\
         In the console, `@` shows a team by setting the filter `team:NAME`. Any column can be filtered that way: \
         `/state:not_ready queues:sales` matches whole values, with `_` for a space.\n\n\
         `v` moves the marked agents, or the selected one. Changing their `team` needs a supervisor without a \
         queue or client scope. Moving them to a queue replaces their queues, but not their loans; adding or \
         removing a queue changes only that membership. Up to 100 agents share one configuration version, and \
         succeed or fail together. A move is refused if the configuration has changed since its preview, and its \
         undo if it has changed since the move. Undoing a state, such as Not ready, has no such check.\n\n\
         A bulk action applies to every marked row, even one that the filter now hides. It prompts once, previews \
         the rows and waits for `y`. Actions that need a single row, such as listen, edit or a call transfer, use \
         the selected one. Each row gets its own result, with failures first. `Esc` or an unreachable cluster \
         stops the run, and unsent rows stay marked. A second `*`, or leaving the view, clears the marks.",
        &[acd::TEAM],
    );
    doc.section(
        "[[pause]]",
        "Not ready reason codes. If any are defined, agents must choose one.\n\n\
         `*13`, and `strowger agent pause` without `--reason`, use the first; `*131` to `*139` select by \
         position. A request during an offer, any call or wrap-up takes effect afterwards (`next_pause` in the \
         API). Making a call does not end Not ready; `*14` does.\n\n\
         Each agent feature code is confirmed by a tone and a spoken status in the queue's `language`. Reason \
         codes and outcomes are read by the TTS engine, or given by number without one.",
        &[acd::PAUSE],
    );
    doc.section(
        "[[hours]]",
        "Weekly schedules; omitted days are closed. See [business hours](../pbx/hours.md). Numbers, IVR flows, \
         callbacks, campaigns, case due dates and `outbound_hours` can use them. A day has spans such as \
         `09:00-12:00`, separated by spaces; split a span at midnight, as `22:00-24:00`. Spans follow local time, \
         so a time skipped by DST never opens, and a repeated one opens twice. Overlapping or reversed spans, and \
         schedules that never open, are rejected.",
        &[hours::HOURS],
    );
    doc.section("[[holiday]]", "Holidays and other exceptions to business hours.", &[crate::holiday::HOLIDAY]);
    doc.section(
        "[[trunk]]",
        "Trunks to carriers and other PBXs. See [SIP trunks](../pbx/trunks.md).\n\n\
         **Inbound calls.** A call is matched to a trunk by its unguessable Contact user, then by `sources`, and \
         then by the addresses of `outbound_proxy`, `registrar` and `destinations`. If several accounts share an \
         address, the Request-URI, `P-Called-Party-ID` and To decide, in that order. They match a trunk's `user` \
         or `auth_user`, or a number that begins with its `user` or `caller_id` without trailing zeros. Otherwise \
         the SIP domain decides, and then the first trunk by name.\n\n\
         The DID comes from the Request-URI or, if that holds the Contact or account, from `P-Called-Party-ID` \
         and then To. Failing those, as when Asterisk dials `PJSIP/ACCOUNT`, it is `user`, or the fixed \
         `caller_id` if only that is a `[[number]]`. The caller ID comes from `P-Asserted-Identity` (`sip:` or \
         `tel:`), then `Remote-Party-ID`, then From.\n\n\
         **Outbound calls.** A call tries each destination and then the route's next trunk, in at most 16 \
         attempts and one CDR. It fails over if the destination is unreachable or answers 401, 403, 407, 408, 488 \
         or 5xx, whereas 404, 410, 480, 484, 486, 600, 603 and 604 are final. It leaves from the service address \
         that its caller uses.\n\n\
         **Record-Route and redirects.** In-dialog requests go to the first Record-Route, or else the Contact, if \
         it is within `sources` or the hosts that the trunk names. Otherwise they go to the server that handled \
         the INVITE. They never fall back from TLS. A 300, 301 or 302 is followed within the same addresses, to \
         at most four targets. The number may change only in its prefix and parameters, so that barring and \
         spending limits still apply.\n\n\
         **DNS.** Names resolve on apply and on TTL expiry (clamped to 5–300 s), never during call setup. Cached \
         answers survive a DNS outage. Nodes use `/etc/hosts` and `/etc/resolv.conf`, unless the node file sets \
         `name_servers`.\n\n\
         **Source address spoofing.** IP-authenticated trunks and static devices trust the UDP source address. \
         Unless you filter spoofed packets (RFC 2827), spoofed calls can ring phones, occupy channels, create \
         CDRs and, posing as a static device, reach emergency services. A spoofer cannot acknowledge the answer, \
         so unacknowledged calls end after 5 s and enter no queue before the ACK. Queue calls that are \
         unacknowledged after one second count for at most a quarter of the channels; [three missing \
         ACKs](../errors/SW0653.md) within a minute remove that grace period.\n\n\
         Per node, a trunk may have 500 calls awaiting answer or ACK (at most a quarter of the RTP ports), or as \
         many as its `channels`; more get 503. From two thirds of that limit, each new call evicts the oldest \
         that has awaited its ACK for a second, or 200 ms after three missing ACKs. The limit is 3 per static \
         device and 12 per address, excluding emergency calls, so list larger gateways in the node file's \
         `trusted_sources`. A static device receives RTP only at its signalling address. A separate media host in \
         an inbound trunk call receives none between answer and ACK, and then five seconds' worth until it sends \
         RTP itself.",
        tables::TRUNK,
    );
    doc.section(
        "[[route]]",
        "Outbound routes. See [outbound routing](../pbx/outbound-routing.md).\n\n\
         A caller's own routes are tried before the unrestricted ones. In each group, the first matching pattern \
         in the file wins, or else the longest prefix. An external number that matches no route as dialled is \
         converted to a format that does, such as `+4930…` to `030…`. Failing that, it takes the first route that \
         strips its entire prefix.\n\n\
         **[Emergency calls](../pbx/emergency-calls.md)** need no route, and try every trunk, whatever the \
         failure. First come the trunks of the route that matches the number or its dialled prefix, then those of \
         the extension's other external routes, and then other trunks by name. Tie trunks, whose routes are all \
         extension ranges such as `2XXX`, follow, but are never used just because a carrier is full. Destinations \
         that are down come last. Unresponsive attempts stay open meanwhile, and the cycle repeats with a backoff \
         of 1–10 s for up to ten minutes.\n\n\
         **Preemption.** On full trunks, an emergency call preempts the newest other call (Q.850 cause 8, event \
         `call.preempted`), and reuses its channel within a second. To prevent abuse, only an extension's first 3 \
         concurrent emergency calls preempt, at most 5 times an hour. All static devices share one allowance, and \
         a trunk's callers count as one extension. Further calls go out if the carrier has capacity, but until \
         answered they yield to another extension's on a trunk that carries only emergency calls. Each service \
         address reserves 32 RTP port pairs for those first calls; when these run out, the newest connected call \
         or two waiting calls are preempted.\n\n\
         An extension may have 30 emergency calls out, which can fill a small trunk. More ring until one ends, \
         and get 503 only once they hold a quarter of the node's RTP ports. Beyond a burst of 100 and then 2 per \
         second, per extension and node, an INVITE waits for its retransmission, or gets 503 on a \
         connection-oriented transport.",
        &[crate::route::ROUTE],
    );
    doc.push_str(
        "\nA route for all callers:\n\n```toml\n[[route]]\nprefix = \"9\"\nstrip = 1\ntrunk = \"carrier\"\n```\n",
    );
    doc.section(
        "[[rate]]",
        "Outbound call rates, used for [spending limits](../pbx/outbound-routing.md#toll-fraud).",
        &[call_limits::RATE],
    );
    add_crm_sections(doc);
    doc.section(
        "[provisioning]",
        "Phone auto-provisioning, over HTTP on port 8088. See \
         [provisioning](../pbx/phones.md#provision-desk-phones). The templates have not been tested on physical \
         phones.\n\n\
         | Vendor | Models | Phones | Where to enter the URL |\n\
         |---|---|---|---|\n\
         | Yealink | `yealink-t2x`, `yealink-t3x`, `yealink-t4x`, `yealink-t5x` | T21–T58 | Settings, Auto \
         Provision, Server URL; then Auto Provision Now |\n\
         | Fanvil | `fanvil-x`, `fanvil-v` | X3SG, X3U, X4SG, X4U–X7 (firmware 2.2.10 or later); V62–V67 | System, \
         Auto Provision, Static Provisioning Server: address up to the port, file name `$mac.cfg`, HTTP, update \
         after reboot |\n\
         | Grandstream | `grandstream-gxp16xx`, `grandstream-gxp21xx`, `grandstream-grp26xx` | GXP1610–GXP2170, \
         GRP2612–GRP2670; one extension on GXP16xx | Maintenance, Upgrade and Provisioning: Config via HTTP, \
         Config Server Path without `http://` |\n\
         | Poly | `poly-vvx` | VVX and Edge E with UC Software or PVOS | Settings, Provisioning Server: type HTTP, \
         server address |\n\
         | Snom | `snom-d3xx`, `snom-d7xx`, `snom-d8xx` | 710–760, D305–D865 | Setup, Advanced, Update, Setting \
         URL |\n\n\
         Poly phones reset any setting that a file omits. They are therefore served only while they may fetch \
         their password, and run on their stored configuration afterwards: reprovision the phone to deliver a \
         change. For TLS, install the CA certificate on them by hand.\n\n\
         Fanvil X3G, X3S, X3SP, X4 and X4G need a [custom template](site/phone_model.md) in `VOIP_CONFIG_FILE` \
         format. Fanvil layouts vary, so BLF is written to both side keys and paged keys (six per page); set \
         missing keys manually.\n\n\
         **DHCP.** Distribute the URL with option 66, or with option 43 in the vendor's format. Fanvil also needs \
         the file name.\n\n\
         ```text\n\
         # dnsmasq\n\
         dhcp-option=66,\"http://192.0.2.10:8088/\"\n\
         dhcp-vendorclass=set:fanvil,Fanvil\n\
         dhcp-option=tag:fanvil,66,\"http://192.0.2.10:8088/$mac.cfg\"\n\
         # ISC dhcpd\n\
         option tftp-server-name \"http://192.0.2.10:8088/\";\n\
         # Kea\n\
         { \"name\": \"tftp-server-name\", \"data\": \"http://192.0.2.10:8088/\" }\n\
         ```\n\n\
         **Settings.** Phones keep unmanaged settings, and their whole configuration if the server is unreachable. \
         They are given:\n\n\
         - the service addresses as servers, spread across phones, with a backup except on Snom;\n\
         - BLF keys after the line keys, with BLF pickup on Snom and Yealink (elsewhere, enter `*8` manually);\n\
         - the tenant's time zone, with DST;\n\
         - the phone's label as display name, or else the extension, and its auto-answer setting;\n\
         - TLS and SRTP, unless `encryption` is `off`. Yealink and Snom also get the CA certificate; the others do \
         not verify it by default.\n\n\
         Unused lines are disabled. Deleting an extension removes its lines, and any phone that is left without \
         one; `strowger site apply FILE --dry-run` lists them.\n\n\
         **Credentials.** Each phone has one login for all its lines, such as `phone-001565123456`. Its password \
         is generated on the first fetch, which needs quorum, and is served once. The same address can refetch it \
         for two minutes, in case the response was lost. The metric `strowger_phone_files_total` counts responses.",
        &[provisioning::PROVISIONING],
    );
    doc.section(
        "[[contact]]",
        "Shared contacts in the [phonebook](../pbx/phones.md#provision-desk-phones).",
        &[crate::contact::CONTACT],
    );
    doc.section(
        "[[phone_model]]",
        "Custom provisioning templates. Copy a built-in \
         template (see `node/foundation/site/src/phones/templates`), written in \
         [Jinja](https://docs.rs/minijinja/latest/minijinja/syntax/), beside the site file. Applying validates it \
         ([SW0220](../errors/SW0220.md)) and distributes it to every node. The model inherits its file names and \
         format from `based_on`. A template has these variables:\n\n\
         - `mac` and `model`: the phone's identity.\n\
         - `lines`: each with `number` (from 1), `extension` and `label`. `spare` has the line numbers to disable.\n\
         - `login` and `password`. The password is absent after the first fetch, so guard it with `{% if password \
         %}`.\n\
         - `servers`: each with `address`, `port` and `tls_port`, the primary first.\n\
         - `encryption`: `off`, `optional` or `required`. Unless it is `off`, configure TLS and optional SRTP.\n\
         - `authority`: the URL of the CA certificate.\n\
         - `expires_s`: the registration expiry.\n\
         - `lamps`: the BLF keys, each with `key`, `number` and `label`.\n\
         - `pickup` and `messages`: the feature codes for pickup and voicemail.\n\
         - `auto_answer`: a boolean.\n\
         - `phonebook`, if enabled: `url`, `path` (without scheme and file name), and `entries`, each with `name` \
         and `number`.\n\
         - `zone`: `name`, `rule` (in `TZ` format), `offset` (such as `+1`), `offset_s` and `summer`.\n\
         - `zone.summer`: `extra_s`, and `begins` and `ends`, each with `month`, `week` (5 is the last), `weekday` \
         (0 is Sunday) and `hour`.",
        &[provisioning::PHONE_MODEL],
    );
    doc.section(
        "[feature_codes]",
        "Feature codes; an empty string disables a code. See [call features](../pbx/call-features.md). `follow_me` \
         yields to any number, voicemail box or route that matches the same digits, and `voicemail` to other \
         codes, numbers and routes: `*801` is a directed pickup. If that hides your extensions, choose another \
         code. For the rules of forwarding, Follow Me and DND, see [`strowger extension`](cli/extension.md).\n\n\
         **Blind transfer.** The target is an extension, a queue or an external number. The caller hears music on \
         hold, and the target sees the caller's number. The target's forwarding applies, a queue that the \
         transferor serves tries other agents first, and external targets use the transferor's permissions and \
         limits. To cancel before hanging up, press Resume and dial `*2`; until then, another transfer is \
         rejected. A transfer to an invalid number, yourself, the caller, a feature code or an emergency number \
         fails without affecting the call. External parties cannot transfer. For unanswered transfers, see \
         [`failed_transfer`](site/tenant.md).\n\n\
         Agents should stay on the line until the target answers. Talk time ends at the transfer and wrap-up \
         starts at hang-up, so a returning caller could ring during the next call; answering counts as another \
         call. A receiving agent of any queue gets separate talk time, wrap-up and outcome. The single CDR lists \
         `transfers`.\n\n\
         **Attended transfer.** Either call may be inbound or outbound. On failure, both stay unchanged, and a \
         transferor who then hangs up with the caller on hold is recalled. Completing while the target rings acts \
         as a blind transfer, and the target sees the caller's number on answering. If the calls are on different \
         nodes, or a queue is ringing an agent, the target is redialled; the CANCEL carries `Reason: \
         SIP;cause=200` (RFC 3326) to avoid a missed-call entry. You cannot transfer emergency calls, or connect \
         two unauthenticated callers or the agents of two queues. Two external parties count as two of the \
         transferor's `calls_out` until they hang up. The two CDRs are linked by `joined`, and by `consult` in \
         `transfers`. Agent talk time ends on completion.\n\n\
         **Transfer by DTMF.** After `*2` and the tone, dial the target, and press `#` or wait three seconds. The \
         caller returns if the target hangs up, declines or does not answer. Hanging up early, or dialling a queue \
         or parking slot, makes a blind transfer. The call has one CDR with a `consult` part. To keep remote IVRs \
         usable, `*` starts a code only after three seconds without DTMF. It is held for up to a second; a slower \
         code works, but the other party hears the `*`. Other digits are relayed in order, and in-band DTMF may \
         leave a click. Static devices cannot use the code, since anyone can reach a door phone's keypad.\n\n\
         **Redirects.** A phone's own redirect (301 or 302) takes precedence over call forwarding, with the same \
         permissions and hop limit. Contacts are tried in `q` order, and trunks present the forwarding extension's \
         caller ID. Its other phones keep ringing; a redirect to a queue waits until they stop. If nobody is \
         reached, the call follows no-answer forwarding, goes to voicemail or ends with 480. Responses 305 and 380 \
         count as unreachable.",
        &[codes::CODES],
    );
    doc.section(
        "[privacy]",
        "Masking of external numbers and names by role. See \
         [number masking](../operations/privacy.md#number-masking).\n\n\
         **Masking** covers every API response, including numbers within notes. Your own numbers, extensions and \
         agents, numbers under seven digits, and customer IDs (except for readers) stay visible, so do not use \
         phone numbers as IDs. Voicemail recipients get the full number, and scheduled reports and webhooks have \
         their own `show_numbers`. Edits affect only what the editor can see. CDR searches match the visible \
         digits. To prevent guessing, customers, tasks and the DNC list cannot be searched by masked values, nor \
         calls and conversations by a masked customer ID. Secure DTMF and PINs are never stored, but spoken digits \
         are recorded unless the recording is paused.\n\n\
         **E-mail addresses** in customers' fields and conversations become `****@example.com`, a form that also \
         works as a recipient. With `last 4`, those in notes, cases, records and leads stay visible. The addresses \
         of a conversation's participants are also masked in its text, and with `none` so are the senders' display \
         names; such a message has no formatted view. Forwards and quotations that a masked role sends are masked \
         likewise, except for that e-mail's own recipients. Other addresses in the text, subjects, attachments and \
         outgoing `To` and `Cc` headers are unchanged.\n\n\
         **A withheld caller ID** (CLIR) is known for internal callers, and for external ones if the carrier \
         supplies it. It is then used for customer matching, CDRs, events and call lists. Agents get `anonymous` \
         but see the matched customer, and other roles see the number, subject to masking. Otherwise the CDR says \
         `anonymous`, and the caller gets no customer match, saved queue position or callback.\n\n\
         **Reused names.** An agent, extension, queue, team or client that is removed and added again is a new \
         object. Scoped users and tokens do not get its predecessor's history, whereas unscoped ones see all \
         history under the name. A rollback restores the original with its data, and hides the successor's. A \
         change that hides voicemail prints a warning, also with `--dry-run`, and one whose data cannot be \
         separated is refused ([SW0490](../errors/SW0490.md)).\n\n\
         - A reused agent ID or queue name starts without CDRs, recordings, transcripts, reviews, conversations, \
         cases, leads, events and statistics. The predecessor's users and tokens do not apply to it.\n\
         - A reused extension has a new SIP password, and no voicemail, forwarding, phones or call history.\n\
         - When an extension passes to another agent or client, its voicemail, greetings, forwarding and a PIN set \
         by phone are hidden, and its portal user is removed.\n\
         - When it passes to another person, its phones are also unregistered, and `site apply` prints a new SIP \
         password; otherwise reset it to get one. Provisioned phones keep their own passwords, and register again. \
         The previous holder's PIN, e-mail address and password have no effect even if the site's files still list \
         them, and each site change warns until you replace them. To keep a PIN or address, remove it from the \
         file, apply, and add it again.\n\
         - When an extension gets a portal user after an agent or a removed user, its forwarding, DND, Follow Me, \
         greetings, SIP password, PIN and e-mail address are cleared. The portal hides earlier calls and \
         voicemail, and `*97` and MWI skip that voicemail, but administrators and the members of a shared box keep \
         access. Messages older than the user cannot be forwarded to the box.\n\
         - When a queue or agent moves to another client, the new client and later logins see its history from the \
         move on. Voicemail and forwarding are hidden, and callbacks are suspended. The old client keeps its CDRs \
         and recordings.\n\
         - A campaign that returns to its queue and client resumes its lists, with a warning if leads are open.\n\n\
         **History belongs to the holder** at the start of a call or conversation, in log order, and reviews and \
         scores follow it. Interval statistics, shifts and leads have only dates, so the 15-minute interval of the \
         change is hidden from both holders, as is any period that a clock step made them share. For a client's \
         queues, this affects only dashboards and forecasts. Future shifts stay with the agent ID. Targets are \
         checked across the holders of a queue name: a scoped supervisor gets the current holder's results, and \
         sees `pending`, without an alarm, while the window includes another. Each name remembers 16 periods; \
         older ones are merged, and hidden from scoped users unless they had the same holder.\n\n\
         **Statistics and statements** stay with the client that owned the queue at the time, exactly even within \
         an interval, whether the queue is later moved, renamed, removed, reused or rolled back. A client's logins \
         keep their share of a former queue's statistics, and work in a queue without a client stays unassigned. A \
         call in progress during a move is billed to its original client, outcomes included, but statistics count \
         its answer, talk time and wrap-up for the queue's owner when each is recorded.\n\n\
         **An agent's login** that belongs to a client, or that a queue-scoped supervisor has invited or reset, \
         shows earlier calls only within that scope, because whoever issues an invitation can use it. A reset by \
         an administrator lifts the supervisor's limit. A client's login never shows another client's history, and \
         cannot pass a case, lead, conversation or voicemail to an agent, team, queue or mailbox that serves only \
         other clients.",
        &[privacy::PRIVACY],
    );
    add_older_spellings(doc);
    reference
}

fn add_older_spellings(doc: &mut Reference) {
    doc.push_str(
        "\n## Older spellings\n\nA site file or an edit may also use these names. The REST API and JSON output always \
         use them, so that clients and nodes of every release agree.\n",
    );
    for (title, names) in [("Sections and keys", RENAMED_KEYS), ("Values", RENAMED_VALUES)] {
        doc.push_str(&format!("\n{title}:\n\n"));
        for names in names.chunk_by(|a, b| a.paths == b.paths) {
            let paths = names.first().map(|name| name.paths.replace(' ', ", ")).filter(|paths| !paths.is_empty());
            let pairs = names.iter().map(|name| format!("`{}` for `{}`", name.stored.trim(), name.standard.trim()));
            let pairs = Vec::from_iter(pairs).join(", ");
            doc.push_str(&format!("- {}: {pairs}\n", paths.as_deref().unwrap_or("sections")));
        }
    }
}

fn add_channel_sections(doc: &mut Reference) {
    use strowger_model::conversation::Medium;
    use strowger_model::site::AccountSpec;
    doc.section_with(
        "[[email]]",
        "Mailboxes whose mail is routed to a queue. See [e-mail](../channels/email.md).\n\n\
         **Threading.** The customer's address is `Reply-To`, or else `From`, and is not verified. A message joins \
         a conversation if it is from a participant, and either names one of its messages in `In-Reply-To` or \
         `References`, or quotes the `[ref:…]` line that ends each outbound message. The participants are the \
         senders and recipients of the latest 200 messages. Their replies are marked `third_party`, and never \
         change the customer's address or answer the survey. Anybody else opens a new conversation, even with a \
         valid reference or a participant in `Reply-To`, such as a supplier who answers from another address.\n\n\
         **Content.** HTML keeps its text structure, tables and links, and loses scripts, styles, forms and remote \
         images. Pasted (`data:`) and embedded (`cid:`) images become attachments without duplicates, and PNG, \
         JPEG, GIF, WebP and BMP are shown in place. An attached message is shown below the text with its \
         attachments, but a message attached to that stays a file. `winmail.dat` is unpacked, except for RTF and \
         embedded Outlook items. An undeclared charset is detected. Whatever is readable is queued, with a notice \
         of what was left out, even with broken MIME or base64. Mail without a valid sender has the address \
         `unknown`. [SW0800](../errors/SW0800.md) lists the size limits.\n\n\
         **Bounces.** Outlook and Amazon SES rewrite the Message-ID. Bounces (RFC 3464) and replies are therefore \
         also matched by the ID in the server's 250 reply and by the `[ref:…]` line, and bounces by the returned \
         `X-Strowger-ID` or `X-Microsoft-Original-Message-ID`. A bounce for one of several recipients has the \
         effect of a 5xx for that recipient. A hard bounce (status 5.1.1, 5.1.2, 5.1.3, 5.1.6 or 5.1.10) puts the \
         address on the DNC list. A rejection during submission does not, since a misconfigured relay would \
         suppress a whole list.\n\n\
         **Opt-out.** `STOP`, `UNSUBSCRIBE` or `退订` as the subject or first line puts the sender on the DNC list, \
         which shows the address as a hash. Mail with only the keyword, apart from a signature, a quotation and \
         the original subject, reaches no agent and gets no auto-reply. With further text, an attachment or \
         another subject, it also reaches an agent. `STOP` under a new subject, or in a conversation with an \
         agent, reaches an agent, and is an opt-out only after a campaign message.",
        &[crate::account::ACCOUNT, crate::email::EMAIL],
        &AccountSpec::new(Medium::Email),
    );
    doc.push_str("\nEach entry in `rules`:\n");
    doc.table(&[crate::email_intake::RULE]);
    let (common, sms) = (crate::account::ACCOUNT, AccountSpec::new(Medium::Sms));
    let (smpp, gateways) = crate::sms::SMS.split_at(crate::sms::SMS.len() - crate::sms::GATEWAY_KEYS);
    doc.section_with(
        "[[sms]]",
        "SMS accounts. See [SMS](../channels/sms.md).\n\n\
         **Delivery.** A text stays `queued` until the carrier has accepted every part, and is `failed` if it \
         rejects or cannot deliver one. A long SMPP text continues after its last accepted part, also after a \
         rebind, a failover or a manual retry. Inbound texts, parts and receipts are acknowledged only after the \
         commit. Redeliveries are recognised by the message ID or, for 30 minutes, the concatenation header; a \
         short SMPP text usually has neither. Binary and malformed messages are quarantined. With 2,000 incomplete \
         inbound texts, the SMSC is asked to redeliver further ones.\n\n\
         **Validity period.** A carrier may hold a text for three days, or ten hours at Twilio. A campaign's text \
         expires when the recipient's calling hours close, the campaign ends or the appointment begins, and its \
         receipt then marks it `failed`. Pausing a campaign does not recall submitted texts. Template gateways get \
         no validity period, and an SMSC that rejects one of an hour or more gets the text without it.\n\n\
         **Errors** have one of four effects:\n\n\
         - The text fails after an invalid SMPP destination, one of Twilio's codes for the recipient, or a 400, \
         413 or 422 that blames the recipient.\n\
         - The account pauses ([SW0810](../errors/SW0810.md)) if SMPP is not bound, rejects the credentials, \
         throttles or has a full queue. A gateway pauses it with a connection error, 401 to 405, 429 or 503, \
         Twilio's codes for suspension, limits and the sender, or an `error` or `message` about credit, quota or \
         credentials, even with 200. An idle gateway is not probed, so its alarm needs a message that fails.\n\
         - Other statuses count against the account only if several texts get them: SMPP system errors, \
         rejections, temporary failures, an invalid source, length or coding, vendor codes, and Twilio codes such \
         as 21408 and 21608.\n\
         - The outcome is `unknown` after no response, a 2xx without the expected ID, or another 5xx without \
         `Retry-After`. With Twilio, the node then checks that the message list responds before it sends the next \
         text.\n\n\
         **Failure receipts** also pause the account: one with a Twilio code for the account, such as 30034 \
         (unregistered sender); three in a row with another Twilio code that is not about the recipient, such as \
         30007 (filtered); and from other carriers, three `rejected` or 20 `undeliverable` in a row with the same \
         code. One text at a time then probes, with backoff from 30 s to 15 minutes. Sending resumes once a probe \
         is delivered, or has had no receipt for a minute. Resend the failed texts with \
         `strowger job retry --type message`.",
        &[common, smpp],
        &sms,
    );
    doc.push_str("\nHTTP gateways take these instead of the SMPP keys:\n");
    doc.table_with(&[gateways], &sms);
    // The example shows only the SMPP keys, but the editor's schema needs the keys of every protocol.
    doc.sections.pop();
    doc.sections.push(Section::new("[[sms]]", &[common, crate::sms::SMS], &sms));
    doc.section_with(
        "[[connector]]",
        "Bridges to other messengers. See the [connector API](protocols/connector.md).",
        &[crate::account::ACCOUNT, crate::connector::CONNECTOR],
        &AccountSpec::new(Medium::Connector),
    );
}

/// The CRM and campaign sections.
fn add_crm_sections(doc: &mut Reference) {
    doc.section(
        "[[tier]]",
        "Queue treatment by customer tier. See [VIP tiers](../crm/segments.md#define-segments-and-a-vip-tier).",
        &[segmentation::TIER],
    );
    doc.section(
        "[[field]]",
        "Custom customer fields. See [customers](../crm/customers.md). An undeclared field is free text; declaring \
         it adds validation and a title, and makes it available to formulas.\n\n\
         Callers are identified by the built-in field `number`, and only if they come from a trunk or an \
         authenticated extension; others get no priority, preferred agent or saved queue position. An extension \
         matches by its externally reachable number, its `caller_id` or the number that a trunk derives from it. \
         An outbound call belongs to the customer dialled. The match appears in the call, the CDR and the \
         `call.customer` event, which lists `others` who share the number. With several clients, create one \
         customer per client: the called client's customer is matched, or else one without a client, and other \
         clients' customers are hidden. If you create the customer for a known caller yourself, the number's \
         earlier cases are attached on the next call.\n\n\
         Numbers are normalised to E.164 with the tenant's `country`, `area` (for local numbers of up to eight \
         digits), `trunk_prefix` and `international_prefix`. With country 86 and area 10, `62345678`, \
         `010-62345678` and `+86 (0)10 6234 5678` are equal. A number that cannot be parsed matches nobody. \
         Imports and edits also check the length against libphonenumber's metadata, but accept unallocated ranges; \
         impossible numbers that are already stored raise [SW0703](../errors/SW0703.md). They drop a superfluous \
         trunk prefix (Italy's leading 0 stays), a spreadsheet's `.0`, labels such as `Tel:` and `(office)`, and \
         extensions such as `ext. 12`, `x12` and `转801`. A final `-801` is an extension too, unless it can be part \
         of the number, as in Germany. `442079460123` gets its `+` back, or is rejected if it could also be \
         domestic; up to 11 digits are read as domestic where possible. `1.38E+10`, and a local number without \
         `area`, are rejected.",
        &[kinds::FIELD],
    );
    doc.section(
        "[[record_type]]",
        "Custom record types. See [records](../crm/customers.md#records-and-sales-leads).\n\n\
         A record has a type, an ID, that type's fields and optionally a customer, given by ID or unique phone \
         number. The screen pop shows the newest dated records, and each purchase's warranty end. Removing a type \
         hides its records until it is restored, but they can still be deleted.\n\n\
         Agents can save one `lead` per call, whose `source` is `call`. From its `next` date it is on its owner's \
         list, until it is `won` or `lost` or the date changes. Calls from that list update the same lead.",
        &[kinds::KIND],
    );
    doc.section(
        "[[case]]",
        "Case types, such as complaints. See [cases](../crm/cases.md).\n\n\
         An outcome with `case` opens a case with the customer, number and call, even when it is dialled by \
         feature code. If one of that type is open, the call is added to the newest.\n\n\
         Administrators, auditors and unscoped supervisors see all cases, subject to masking. A queue supervisor \
         sees those of the queues, their agents and their calls, and a team lead those owned by the teams and \
         their agents. An agent sees their own, their team's and their queues' cases, and the current customer's \
         except for other clients. A client sees its own, read-only and without customer names.",
        &[cases::CASE],
    );
    doc.push_str("\nEach entry in `actions`:\n");
    doc.table(&[crate::case_actions::ACTION]);
    doc.section(
        "[[station]]",
        "Service stations with bookable slots. See \
         [appointments](../crm/cases.md#appointments-and-on-site-visits).\n\n\
         A case of any type has one booked appointment at a time, and up to 20 in all, which share its visibility, \
         retention and erasure. Booking or rescheduling sets the case's `station` field, if its type has one, for \
         the station scorecard. Closing the case before the slot cancels the appointment. Changing or removing a \
         station leaves its bookings and their timers as they are.\n\n\
         On the desktop, booking for a drafted case opens it at once. The console has `:stations` with their \
         slots, and `:appointments`, where `E` changes the latest appointment of the row's case; `.` on a case \
         books one. This query gives each station's no-show rate: `SELECT station, avg(state = 'no_show') FROM \
         appointments WHERE state IN ('completed', 'no_show') GROUP BY 1`.",
        &[crate::station::STATION],
    );
    doc.section(
        "[[computed_value]]",
        "Per-customer metrics, such as total spend. See [computed \
         values](../crm/segments.md#computed-values-and-rfm).",
        &[segmentation::VALUE],
    );
    doc.section(
        "[[segment]]",
        "Customer segments. See [segments](../crm/segments.md).\n\n\
         A customer is re-evaluated whenever their data, records, cases or contacts change. All customers are \
         re-evaluated after midnight, after a rule change and, with `top_percent`, after an import. That job \
         yields to calls, and `strowger segment list` shows its progress. The events are `customer.sorted` and \
         `customer.all_sorted`.",
        &[segmentation::SEGMENT],
    );
    doc.section(
        "[[campaign]]",
        "Outbound campaigns. See [campaigns](../outbound/campaigns.md), the [dialer](../outbound/dialer.md) and \
         [the life of a lead](../concepts/leads.md).\n\n\
         Contact rules apply to a person: a number or e-mail address, the customer who has it, and all numbers of \
         that customer and of their leads, within one client. Leads with the same ID and full name are one person \
         in all the client's campaigns. Rows with different IDs are separate accounts, even at the same number: \
         each keeps its own lead and status, and a campaign dials them at least ten minutes apart. In a returned \
         call, the agent selects the account on the browser desktop; an IVR flow or CTI client sets the call \
         variable `lead` to its external ID.\n\n\
         A supervisor or client administrator with a scoped login can manage up to 20 campaigns, with `strowger \
         campaign add`, `set` and `remove`, with `N` and `E` in the console, or at `/v1/site/objects/campaign`. A \
         campaign's peers are the campaigns of its client or, without a client, those in scope that have none. \
         `queue` is required and must be in scope; staffing and pacing on any other queue are the administrator's. \
         `client` must be the queue's or, if that has none, that of a campaign already on the queue. `agents` may \
         name those whose queues are all in scope. `caller_id`, `sms`, `email` and flows must be in scope, or used \
         by a peer. `hours` and `hours_by_prefix` may be any schedule but the opening hours of another client's \
         numbers. `weight` can be raised only if the agents work for no campaign out of scope.\n\n\
         A supervisor's new campaign has `local_hours`, and `when` needs an unscoped login. Only administrators \
         set `trunk`, `caller_ids`, `record`, `message_cost` and `screen_pop_url`, turn off `local_hours`, or \
         change a campaign's client or channel. The name of another client's or queue's campaign cannot be reused \
         once it has had leads.",
        &[campaign::CAMPAIGN, crate::dialer::DIALER],
    );
    // The campaign content keys are mutually exclusive, so the example omits them. The editor's schema still needs all
    // keys.
    doc.sections.pop();
    doc.sections.push(Section::new("[[campaign]]", tables::CAMPAIGN, &CampaignSpec::default()));
    doc.push_str("\nFor [agentless campaigns](../outbound/dialer.md#agentless-campaigns-ivr-surveys-sms-and-e-mail), [AMD](../outbound/dialer.md#answering-machine-detection-amd) and [A/B tests](../outbound/dialer.md#ab-tests):\n");
    doc.table(&[campaign_content::CONTENT]);
    doc.push_str("\nEach entry in `variants`:\n");
    doc.table_with(&[campaign_content::VARIANT], &campaign_content::default_variant());
}

fn add_desktop_sections(doc: &mut Reference) {
    doc.section(
        "[[outcome]]",
        "Call outcomes (disposition codes). See [outcomes](../contact-centre/wrap-up.md).\n\n\
         An outcome can open a case or close a lead. Unscoped supervisors add one in the console's settings, or \
         with `strowger site add outcome order`. It is stored on the contact and in the CDR (`outcome`), emitted \
         as `call.outcome`, and counted in statistics, whose exports have a column per outcome. It can be \
         corrected; the CDR's `outcomes` records who chose what and when.\n\n\
         An outcome that is set with a supervisor's or administrator's token, during or after the call, replaces \
         the earlier ones and satisfies `required` for every agent who has joined so far. It counts for the agent \
         who has the call, or had it last. **That agent's own later choice replaces it**, so an integration that \
         must prevail sets its outcome after wrap-up. Another agent's choice counts in addition, unless that \
         agent had already joined and chooses the same outcome, or both record a sale. `none given` never \
         replaces an outcome.\n\n\
         Each agent also has one note per call, of up to 2,000 bytes, which is saved as it is typed. Agents can \
         edit their notes on the current and previous call, and read colleagues' notes after a transfer. The CDR \
         lists them in order in `notes`; `note` and the contact hold the combined text.",
        &[desktop::OUTCOME],
    );
    doc.section(
        "[[script]]",
        "Scripts that guide agents through a call. See [agent scripts](../contact-centre/wrap-up.md).\n\n\
         Answers are saved immediately, so a script resumes after a reload or failover. They appear on the \
         contact and in the CDR, as text in `script` (`order: yes`) and individually in `scripts`.\n\n\
         Scripts also work in text conversations, where **Insert into reply** copies a step's text to the draft. \
         The answers appear as the conversation's `script`, and follow a transfer until those to another queue's \
         script replace them. The conversation command `{\"type\": \"script\", \"script\": \"order\", \
         \"answers\": [\"yes\"]}` sets them.",
        &[desktop::AGENT_SCRIPT],
    );
    doc.push_str("\nEach entry in `steps` (its `choices` each have a `label` and the next step in `goto`):\n");
    doc.table(&[desktop::SCRIPT_STEP]);
    doc.section(
        "[[scorecard]]",
        "Evaluation forms for [quality reviews](../contact-centre/quality.md).\n\n\
         The score is the weighted mean of the ratings, rounded down to 0.1 %. A review keeps the scorecard that \
         it was opened with, even if you later change or remove it. A client's administrator can edit that \
         client's scorecards.\n\n\
         Supervisors see the reviews of their queues, with audio if they may play the recording. A client's \
         supervisor sees the client's reviews, except contacts that are shared with others, and can revise or \
         uphold only their own scores. Readers see score statistics; a client's reader also sees its scored \
         reviews, without replies. If names are masked, so are comments and feedback. Agents see their scored \
         reviews, with audio and transcript unless the call had a transfer or consult, or `agent_playback` is \
         off.\n\n\
         Changes and playback are audited, and backups include reviews. Retention and erasure delete a review \
         with its call or conversation, but its score stays in the statistics. Integrations use the [REST \
         API](api/quality.md) and the `review.*` [events](events.md).",
        &[crate::quality::SCORECARD],
    );
    doc.push_str("\nEach entry in `criteria`:\n");
    doc.table(&[crate::quality::CRITERION]);
    doc.section(
        "[[sampling]]",
        "Rules that [select contacts for review](../contact-centre/quality.md#define-a-scorecard-and-a-sampling-rule).\n\n\
         Rules run when a contact ends, and again when its outcome or survey score arrives. The draw is a hash of \
         the rule's name and the contact's ID, so it is repeatable. Internal calls are skipped. Each agent of a \
         transferred contact gets a review, which rules with the same scorecard share.",
        &[crate::quality::SAMPLING],
    );
    doc.section(
        "[[faq]]",
        "A searchable [FAQ](../contact-centre/wrap-up.md#faq) for agents.\n\n\
         A search matches a word, three letters within one, or two Chinese characters, best match first. The top \
         result counts as viewed after four seconds in the browser, and immediately in the terminal. `strowger \
         faq list` shows the views; a counter that is unused for a year may reset. `strowger faq export faq.csv` \
         exports the table as UTF-8 CSV for editing, and its `opened` column is ignored on import.",
        &[desktop::FAQ],
    );
    doc.section(
        "[[secure_dtmf]]",
        "Sensitive input, such as a card number, that agents can request during a call. See \
         [secure DTMF capture](../contact-centre/wrap-up.md#secure-dtmf-capture).\n\n\
         The agent starts the capture with Alt+D, and cancels it with Alt+B. While the customer enters the \
         digits, the agent hears music, monitoring supervisors hear nothing, and recording pauses. The agent then \
         hears a tone. The call resumes after two seconds without a digit, so trailing digits stay private too.\n\n\
         The agent sees only the result: valid (the check digit and lookup passed), invalid after all `tries`, \
         unchecked (the lookup timed out), no input, or interrupted. `secrets` in the CDR records the request, \
         requester and result. The events are `call.secret_asked` and `call.secret_given`.\n\n\
         The digits never reach logs, CDRs, events or recordings, so the customer is prompted again after a \
         failover. The lookup's target does receive them, and must protect them. Capture is unavailable in \
         conferences and emergency calls, and while the remote party holds.",
        &[secure_dtmf::SECURE_DTMF],
    );
    doc.section(
        "[[city]]",
        "City names by number prefix. Major cities in China and Germany are built in.\n\n\
         These are China's provincial capitals and municipalities, and Germany's 100 largest cities.",
        &[desktop::CITY],
    );
}
