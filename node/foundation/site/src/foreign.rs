//! Names that people know from other exchanges, such as Asterisk, FreePBX and FreeSWITCH. The message about
//! such a key says how it is written here.

/// A section, names that something has there elsewhere, with blanks between them, and what to write
/// instead.
type Row = (&'static str, &'static str, &'static str);

/// The whole file, as messages name it.
const FILE: &str = "the site file";

const ROWS: &[Row] = &[
    (
        FILE,
        "exten endpoint endpoints user users sip pjsip device devices peers",
        "use [[extension]], with `range` or `file`",
    ),
    (
        FILE,
        "gateway gateways provider providers carrier carriers peer registration",
        "write [[trunk]]",
    ),
    (
        FILE,
        "did dids inbound inbound_route inbound_routes incoming",
        "use [[number]], with `target`",
    ),
    (
        FILE,
        "outbound outbound_route outbound_routes outgoing dialplan context",
        "use [[route]], with `prefix` and `trunk`",
    ),
    (
        FILE,
        "ivr ivrs auto_attendant autoattendant digital_receptionist",
        "use [[menu]], with `keys`",
    ),
    (
        FILE,
        "voicemail voicemails voice_mail voicebox",
        "write [[mailbox]]",
    ),
    (
        FILE,
        "conference conferences confbridge meetme",
        "use [[room]], with `number`",
    ),
    (
        FILE,
        "parking parkinglot parking_lot parkedcalls valet",
        "use [[park]], with `range`",
    ),
    (
        FILE,
        "ringgroup ringgroups hunt_group huntgroup group groups",
        "use [[ring_group]], with `members`",
    ),
    (
        FILE,
        "time_condition timecondition time_conditions time_group schedule opening_hours",
        "use [[hours]], with `mon` to `sun`",
    ),
    (
        FILE,
        "general globals global settings",
        "write [tenant] or [cluster]",
    ),
    (
        "[cluster]",
        "address addresses ip bind bindaddr listen vip virtual_ip sip_ip externip",
        "use `service_addresses`; for NAT, use [public]",
    ),
    ("[tenant]", "realm sip_domain fromdomain", "use `domain`"),
    ("[tenant]", "tz time_zone zone", "use `timezone`"),
    (
        "[tenant]",
        "country_code countrycode tonezone loadzone",
        "use `country`",
    ),
    ("[tenant]", "area_code areacode city_code", "use `area`"),
    (
        "[tenant]",
        "moh musicclass musiconhold mohsuggest hold_music",
        "use `music`",
    ),
    (
        "[tenant]",
        "caller_id callerid cid outboundcid outbound_cid outbound_caller_id",
        "set `caller_id = \"+4930123450\"` in the [[trunk]]; an [[extension]] can override it \
         with its own `caller_id`",
    ),
    (
        "[tenant]",
        "emergency_number emergency_numbers",
        "use `emergency`",
    ),
    (
        "[[extension]]",
        "secret password pass passwd auth_password md5secret",
        "remove it: passwords are generated when the site file is applied. To supply your own, \
         set `file = \"users.csv\"`",
    ),
    (
        "[[extension]]",
        "number extension exten ext id user username defaultuser account",
        "use `range`, even for a single extension",
    ),
    (
        "[[extension]]",
        "callerid display_name displayname fullname label effective_caller_id_name",
        "use `name` for the display name and `caller_id` for the outbound caller ID",
    ),
    (
        "[[extension]]",
        "outboundcid outbound_cid outbound_caller_id cid effective_caller_id_number",
        "use `caller_id`",
    ),
    (
        "[[extension]]",
        "host ip address aors",
        "remove it for phones that register; for static devices, use `contact`",
    ),
    (
        "[[extension]]",
        "callgroup pickupgroup call_group pickup_group namedpickupgroup",
        "use `pickup`",
    ),
    (
        "[[extension]]",
        "call_limit call-limit busylevel max_calls device_state_busy_at",
        "use `calls_out` to limit outbound calls, and `call_waiting = false` for one call at a time",
    ),
    (
        "[[extension]]",
        "encryption media_encryption srtp tls",
        "use `secure`",
    ),
    (
        "[[extension]]",
        "qualify qualify_frequency qualifyfreq",
        "use `qualify_s`",
    ),
    (
        "[[extension]]",
        "mailbox voicemail email vm",
        "add a [[mailbox]] with `extension` and `email`",
    ),
    (
        "[[extension]]",
        "context type nat transport allow disallow codecs dtmfmode dtmf_mode",
        "remove it: this setting is not needed",
    ),
    (
        "[[number]]",
        "did ddi extension exten pattern did_number",
        "use `number`, or `range` for several",
    ),
    (
        "[[number]]",
        "destination dest goto to route queue action ring",
        "use `target`, such as `target = \"queue:main\"`",
    ),
    (
        "[[number]]",
        "time_condition timecondition schedule time_group",
        "use `hours`, and `closed` for the after-hours destination",
    ),
    (
        "[[number]]",
        "announcement welcome message",
        "use `greeting`",
    ),
    (
        "[[queue]]",
        "member members agent agents static_agents tier tiers",
        "list the queue in `queues` of each [[agent]]",
    ),
    (
        "[[queue]]",
        "timeout ring_time ringtime ring_timeout agent_timeout",
        "use `ring_s`",
    ),
    (
        "[[queue]]",
        "musicclass musiconhold moh music_class moh-sound moh_sound hold_music",
        "use `music`",
    ),
    (
        "[[queue]]",
        "wrapuptime wrap_up_time wrapup wrap-up-time wrap_up_s",
        "use `wrap_s`",
    ),
    (
        "[[queue]]",
        "maxwait max_wait max_wait_time max-wait-time queue_timeout",
        "use `max_wait_s`, and `overflow` for the destination",
    ),
    (
        "[[queue]]",
        "maxlen max_len max_callers maxcallers",
        "use `max_length`, and `overflow` for the destination",
    ),
    (
        "[[queue]]",
        "joinempty leavewhenempty join_empty max-wait-time-with-no-agent",
        "use `no_agents` to set the destination when the queue is unstaffed",
    ),
    (
        "[[queue]]",
        "announce_frequency announce-frequency periodic-announce-frequency announce-position",
        "use `announce_s` and `announce_position`",
    ),
    (
        "[[queue]]",
        "announce-holdtime announce_holdtime holdtime",
        "use `announce_wait`",
    ),
    ("[[queue]]", "servicelevel service_level sla", "use `sl_s`"),
    ("[[queue]]", "ringstrategy ring_strategy", "use `strategy`"),
    (
        "[[queue]]",
        "number extension exten",
        "add a [[number]] with `target = \"queue:NAME\"`",
    ),
    ("[[agent]]", "queue", "use `queues`, a list"),
    (
        "[[agent]]",
        "number ext exten phone interface device",
        "use `extension`",
    ),
    (
        "[[agent]]",
        "password pin secret code",
        "remove it: agents sign in by dialling *11",
    ),
    (
        "[[agent]]",
        "penalty level priority",
        "use `skills`, and set the required skills in the [[queue]]",
    ),
    (
        "[[agent]]",
        "wrapuptime wrap_up_time wrap-up-time",
        "use `wrap_s`",
    ),
    (
        "[[ring_group]]",
        "extensions extension extension_list grplist list users member",
        "use `members`",
    ),
    (
        "[[ring_group]]",
        "number grpnum exten",
        "use `numbers`, a list",
    ),
    (
        "[[ring_group]]",
        "strategy ringstrategy ring_strategy order",
        "use `ring`",
    ),
    (
        "[[ring_group]]",
        "timeout ring_time grptime ringtime",
        "use `ring_s`",
    ),
    (
        "[[ring_group]]",
        "destination no_answer failover fallback overflow postdest target",
        "use `otherwise`",
    ),
    (
        "[[menu]]",
        "options entries entry digits choices",
        "use `keys`",
    ),
    (
        "[[menu]]",
        "announcement greeting message prompt sound greet_long greet-long",
        "use `play` for an audio file, or `say` for TTS",
    ),
    ("[[menu]]", "timeout digit_timeout", "use `wait_s`"),
    (
        "[[menu]]",
        "retries invalid_retries max_failures max-failures loops",
        "use `tries`",
    ),
    (
        "[[menu]]",
        "invalid invalid_destination timeout_destination default fallback",
        "use `otherwise`",
    ),
    (
        "[[mailbox]]",
        "password secret vm_password vm-password code",
        "use `pin`",
    ),
    (
        "[[mailbox]]",
        "mail email_address vm_mailto mailto",
        "use `email`",
    ),
    (
        "[[mailbox]]",
        "number mailbox box user ext",
        "use `extension`, or `queue`",
    ),
    (
        "[[room]]",
        "conference room name extension exten",
        "use `number`",
    ),
    (
        "[[room]]",
        "password userpin user_pin secret code",
        "use `pin`",
    ),
    (
        "[[room]]",
        "adminpin admin_pin leader_pin",
        "use `moderator_pin`",
    ),
    (
        "[[room]]",
        "leader_wait wait_marked",
        "use `wait_for_moderator`",
    ),
    (
        "[[room]]",
        "leader_leave end_marked",
        "use `end_with_moderator`",
    ),
    (
        "[[room]]",
        "max_members maxusers max_users limit",
        "use `people`",
    ),
    (
        "[[park]]",
        "parkpos slots slot positions numbers",
        "use `range`",
    ),
    ("[[park]]", "parkext lot", "use `number`"),
    (
        "[[park]]",
        "parkingtime timeout parking_time",
        "use `return_s`",
    ),
    (
        "[[hours]]",
        "monday tuesday wednesday thursday friday saturday sunday days times",
        "use `mon` to `sun`, such as `mon = \"09:00-17:00\"`",
    ),
    ("[[hours]]", "tz time_zone", "use `timezone`"),
    ("[[trunk]]", "outboundproxy sbc", "use `outbound_proxy`"),
    (
        "[[trunk]]",
        "host hostname server sip_server proxy gateway peer address ip contact \
         domain",
        "set `destinations = [\"sip:HOST\"]`, or `registrar = \"sip:HOST\"` if the carrier requires registration",
    ),
    (
        "[[trunk]]",
        "port",
        "append it to the host, as in `destinations = [\"sip:HOST:5060\"]`",
    ),
    (
        "[[trunk]]",
        "username user_name defaultuser account fromuser from_user from-user client_uri",
        "use `user`",
    ),
    (
        "[[trunk]]",
        "authuser auth_user auth_username auth-username auth_id",
        "use `login`",
    ),
    (
        "[[trunk]]",
        "password secret pass passwd auth_password remotesecret",
        "put the password in a file and set `password_file`",
    ),
    (
        "[[trunk]]",
        "register registration register_string",
        "set `auth = \"register\"` with `registrar`, `user` and `password_file`",
    ),
    (
        "[[trunk]]",
        "callerid cid outboundcid outbound_cid caller_id_number",
        "use `caller_id`",
    ),
    (
        "[[trunk]]",
        "caller-id-in-from caller_id_in_from",
        "set `from = \"caller\"`, or `from = \"account\"`",
    ),
    (
        "[[trunk]]",
        "maxchans max_channels maxchannels call_limit call-limit max_calls lines",
        "use `channels`",
    ),
    (
        "[[trunk]]",
        "allow disallow codec codec_prefs codec-prefs",
        "use `codecs`",
    ),
    (
        "[[trunk]]",
        "dtmfmode dtmf_mode dtmf dtmf-type",
        "use `keys`",
    ),
    (
        "[[trunk]]",
        "qualify qualify_frequency qualifyfreq ping options",
        "use `qualify_s`",
    ),
    (
        "[[trunk]]",
        "permit match acl allowed_ips cidr networks",
        "use `sources`",
    ),
    (
        "[[trunk]]",
        "expiry expiration expires expire_seconds expire-seconds",
        "use `expires_s`",
    ),
    (
        "[[trunk]]",
        "context nat insecure directmedia direct_media canreinvite",
        "remove it: [[number]] routes inbound calls, and the rest is automatic",
    ),
    (
        "[[trunk]]",
        "type",
        "set `auth = \"register\"` if the carrier requires registration; otherwise remove it",
    ),
    (
        "[[trunk]]",
        "transport",
        "append it to the host, as in `registrar = \"sip:HOST;transport=tcp\"`",
    ),
    (
        "[[trunk]]",
        "prepend dial_out_prefix prefix",
        "use `dial_prefix`",
    ),
    (
        "[[route]]",
        "pattern match_pattern dial_pattern dial_patterns match expression exten number",
        "use `patterns`, or `prefix` for the leading digits",
    ),
    (
        "[[route]]",
        "gateway carrier provider trunk_sequence destination",
        "use `trunk`",
    ),
    ("[[route]]", "strip_digits stripped remove", "use `strip`"),
    (
        "[[route]]",
        "add callerid",
        "use `prepend`, `extensions`, or `caller_id` in the [[trunk]]",
    ),
];

/// How something is written here that other exchanges call `key` in such a section.
pub(super) fn equivalent_key(section: &str, key: &str) -> Option<&'static str> {
    let key = key.to_ascii_lowercase();
    let mut rows = ROWS.iter();
    let found = rows
        .find(|(place, names, _)| *place == section && names.split(' ').any(|name| name == key));
    found.map(|(_, _, ours)| *ours)
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::super::{read, reference};
    use super::*;

    /// The keys of each section of the site file, and the sections as keys of the file.
    fn known() -> BTreeMap<String, BTreeSet<String>> {
        let text = reference::reference();
        let mut known: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let mut section = String::new();
        for line in text.lines() {
            if let Some(heading) = line.strip_prefix("## `") {
                section = heading.trim_end_matches('`').to_owned();
                let name = section.trim_matches(['[', ']']).to_owned();
                known.entry(FILE.to_owned()).or_default().insert(name);
            } else if let Some(row) = line.strip_prefix("| `") {
                let key = row.split('`').next().unwrap_or_default().to_owned();
                known.entry(section.clone()).or_default().insert(key);
            }
        }
        known
    }

    #[test]
    fn advice_names_what_there_is() {
        let known = known();
        let mut seen = BTreeSet::new();
        for (section, names, ours) in ROWS {
            let own = known.get(*section).expect(section);
            for name in names.split(' ') {
                assert!(!own.contains(name), "{section} has {name}");
                assert!(seen.insert((section, name)), "{section} {name} comes twice");
            }
            // A text in quotes is a key of some section, alone or with a value.
            for quoted in ours.split('`').skip(1).step_by(2) {
                let key = quoted.split(" = ").next().unwrap_or_default();
                let mut sections = known.values();
                assert!(sections.any(|keys| keys.contains(key)), "{ours}: {key}");
            }
            for other in ours.split("[[").skip(1) {
                let name = other.split("]]").next().unwrap_or_default();
                assert!(known[FILE].contains(name), "{ours}: {name}");
            }
        }
    }

    #[test]
    fn settings_of_other_exchanges_are_told_by_our_names() {
        let site = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
            domain = \"t.example\"\n";
        for (section, line, words) in [
            (
                "[[trunk]]",
                "host = \"sip.telco.example\"",
                "`destinations = ",
            ),
            ("[[trunk]]", "username = \"co1\"", "use `user`"),
            ("[[trunk]]", "type = \"register\"", "`auth = \"register\"`"),
            ("[[trunk]]", "password = \"geheim\"", "`password_file`"),
            ("[[trunk]]", "Secret = \"geheim\"", "`password_file`"),
            ("[[extension]]", "secret = \"geheim\"", "users.csv"),
            ("[[queue]]", "members = [\"1001\"]", "each [[agent]]"),
            ("[[ivr]]", "name = \"main\"", "use [[menu]]"),
        ] {
            let text = format!("{site}{section}\n{line}\n");
            let read = read("site.toml", &text, &BTreeMap::new()).map(drop);
            let fault = read.expect_err(line).to_string();
            assert!(fault.contains(words), "{line}: {fault}");
        }
    }
}
