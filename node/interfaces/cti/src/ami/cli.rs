//! The `Command` action: read-only CLI commands whose output clients parse.

use strowger_api::ops;

use super::Manager;
use super::call_actions::all_channels;
use super::members::{Member, members};
use super::message::Request;
use super::response::{Outcome, Response};
use super::status::{application, bridge_of};
use super::system::ASTERISK_VERSION;

const SUPPORTED: &str = "core show version, core show uptime, core show calls, core show channels, queue show";

impl Manager {
    pub(super) fn cli_command(&self, request: &Request, response: &mut Response) -> Outcome {
        let command = request.get("Command").ok_or("No command provided")?;
        let (result, lines) = match self.cli_output(&command.to_ascii_lowercase())? {
            Some(lines) => ("Success", lines),
            None => ("Error", vec![format!("No such command '{command}' (supported: {SUPPORTED})")]),
        };
        let mut message = response.begin("Response", result);
        message.put("Message", "Command output follows");
        if lines.is_empty() {
            message.put("Output", "");
        }
        for line in lines {
            message.put("Output", line);
        }
        Ok(())
    }

    fn cli_output(&self, command: &str) -> Outcome<Option<Vec<String>>> {
        let words: Vec<&str> = command.split_whitespace().collect();
        let uptime =
            |[system, reload]: [String; 2]| vec![format!("System uptime: {system}"), format!("Last reload: {reload}")];
        Ok(Some(match words.as_slice() {
            ["core", "show", "version"] => {
                vec![format!("Asterisk {ASTERISK_VERSION} compatible, Strowger {}", strowger_platform::VERSION)]
            }
            ["core", "show", "uptime"] => uptime(self.uptimes_s().map(format_duration)),
            ["core", "show", "uptime", "seconds"] => uptime(self.uptimes_s().map(|seconds| seconds.to_string())),
            ["core", "show", "calls"] => self.channel_counts()?.split_off(1),
            ["core", "show", "channels"] => [self.channel_lines(false)?, self.channel_counts()?].concat(),
            ["core", "show", "channels", "count"] => self.channel_counts()?,
            ["core", "show", "channels", "concise"] => self.channel_lines(true)?,
            ["queue", "show"] => self.queue_lines(None)?,
            ["queue", "show", name] => self.queue_lines(Some(*name))?,
            _ => return Ok(None),
        }))
    }

    fn channel_counts(&self) -> Outcome<Vec<String>> {
        let (processed, calls) = (self.processed_calls()?, self.session.calls());
        Ok(vec![
            plural(all_channels(&calls).count() as u64, "active channel"),
            plural(calls.len() as u64, "active call"),
            format!("{} processed", plural(processed, "call")),
        ])
    }

    fn channel_lines(&self, is_concise: bool) -> Outcome<Vec<String>> {
        self.session.authorize(ops::call_list::OPERATION)?;
        let (calls, now) = (self.session.calls(), self.cti.context.now());
        let columns = |name: &str, location: &str, state: &str, app: &str| {
            format!("{name:64.64} {location:32.32} {state:7.7} {app:30.30}")
        };
        let mut lines =
            Vec::from_iter((!is_concise).then(|| columns("Channel", "Location", "State", "Application(Data)")));
        for channel in all_channels(&calls) {
            let (name, state) = (channel.name(), format!("{:?}", channel.state));
            let (app, argument) = application(channel);
            let app = if app.is_empty() { "(None)" } else { app };
            let (context, exten, account) = (channel.context(), channel.exten, channel.account_code());
            if is_concise {
                let seconds = (now.since(channel.leg.started_at) / 1_000).to_string();
                let (bridge, id) = (bridge_of(channel), channel.unique_id());
                let fields: [&str; 14] = [
                    &name,
                    context,
                    exten,
                    "1",
                    &state,
                    app,
                    &argument,
                    &channel.leg.number,
                    account,
                    account,
                    "3",
                    &seconds,
                    &bridge,
                    &id,
                ];
                lines.push(fields.map(|field| field.replace('!', " ")).join("!"));
            } else {
                lines.push(columns(&name, &format!("{exten}@{context}:1"), &state, &format!("{app}({argument})")));
            }
        }
        Ok(lines)
    }

    fn queue_lines(&self, only: Option<&str>) -> Outcome<Vec<String>> {
        let (agents, calls) = (self.session.agents(), self.session.calls());
        let now_s = self.cti.context.now().0 / 1_000;
        let mut lines = Vec::new();
        for queue in self.queues(only)? {
            let max = queue.max_length.map_or_else(|| "unlimited".to_owned(), |max| max.to_string());
            let [level, level2] = queue.service_levels();
            lines.push(format!(
                "{} has {} calls (max {max}) in '{}' strategy ({}s holdtime, {}s talktime), \
                 W:{}, C:{}, A:{}, SL:{level}%, SL2:{level2}% within {}s",
                queue.name,
                queue.live.waiting,
                queue.strategy(),
                queue.hold_s(),
                queue.talk_s(),
                queue.weight,
                queue.totals.answered,
                queue.totals.abandoned,
                queue.target_s
            ));
            let member_lines: Vec<String> =
                members(&agents, &queue.name).iter().map(|member| member_line(member, now_s)).collect();
            let callers: Vec<String> = self
                .callers(&calls, &queue.name)
                .iter()
                .map(|caller| {
                    format!(
                        "{}. {} (wait: {}:{:02}, prio: {})",
                        caller.position,
                        caller.channel.name(),
                        caller.wait_s / 60,
                        caller.wait_s % 60,
                        caller.priority
                    )
                })
                .collect();
            for (title, items) in [("Members", member_lines), ("Callers", callers)] {
                lines.push(match items.is_empty() {
                    true => format!("   No {title}"),
                    false => format!("   {title}: "),
                });
                lines.extend(items.iter().map(|item| format!("      {item}")));
            }
            lines.push(String::new());
        }
        if lines.is_empty() {
            lines.push(only.map_or_else(|| "No queues.".to_owned(), |name| format!("No such queue: {name}.")));
        }
        Ok(lines)
    }
}

fn member_line(member: &Member<'_>, now_s: u64) -> String {
    // A call in progress, or a pause deferred until the call ends, has no timestamp yet.
    let ago = |at: u64| {
        let seconds = if at == 0 { 0 } else { now_s.saturating_sub(at) };
        format!("was {seconds} secs ago")
    };
    let parts = [
        Some(member.name.clone()),
        (member.name != member.interface).then(|| format!("({})", member.interface)),
        (member.penalty > 0).then(|| format!("with penalty {}", member.penalty)),
        Some("(ringinuse disabled) (dynamic)".to_owned()),
        member.is_in_call.then(|| "(in call)".to_owned()),
        member.paused.map(|reason| format!("(paused:{reason} {})", ago(member.last_pause_s))),
        Some(format!("({})", member.device_state.1)),
        Some(match member.calls {
            0 => "has taken no calls yet".to_owned(),
            calls => format!("has taken {calls} calls (last {})", ago(member.last_call_s)),
        }),
        Some(format!("(login {})", ago(member.login_s))),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(" ")
}

fn format_duration(mut seconds: u64) -> String {
    let mut parts = Vec::new();
    for (unit, length) in [("week", 604_800), ("day", 86_400), ("hour", 3_600), ("minute", 60), ("second", 1)] {
        if seconds >= length || length == 1 && parts.is_empty() {
            parts.push(plural(seconds / length, unit));
            seconds %= length;
        }
    }
    parts.join(", ")
}

fn plural(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    #[test]
    fn uptime_omits_empty_units() {
        assert_eq!([0, 60, 86_402].map(super::format_duration), ["0 seconds", "1 minute", "1 day, 2 seconds"]);
    }
}
