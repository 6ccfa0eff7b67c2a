//! A test node seeded by `plant.txt`.

use std::collections::BTreeMap;
use std::io::{Cursor, Read};
use std::time::Duration;

use serde_json::{Value, json};
use strowger_kit::world::{answered, ended};
use strowger_model::call::{Caller, Cause, LegRole};
use strowger_model::command::{Observation, Reply};
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::security::user::PinHash;
use strowger_service::clients::billing::BillingMonth;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::requests::Request;
use super::{PEOPLE, SUBJECT, THIRD_PARTY, assert_none, data_file, expand};
use crate::privacy::{propose, propose_arrival};
use crate::{Bench, bench, upload};

/// A person's names and IDs.
pub(super) struct Variables(BTreeMap<String, String>);

impl Variables {
    /// A variable's value. With a `#` prefix, an ID or phone number is returned in its stored, numeric form.
    pub fn get(&self, name: &str) -> String {
        let Some(name) = name.strip_prefix('#') else {
            return self.0.get(name).unwrap_or_else(|| panic!("plant.txt does not set <{name}>")).clone();
        };
        let value = self.get(name);
        numeric_id(&value).map_or_else(|| value.replace('+', ""), |id| id.to_string())
    }

    pub fn find(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub fn values(&self) -> impl Iterator<Item = &String> {
        self.0.values()
    }
}

fn numeric_id(text: &str) -> Option<u64> {
    Some(format!("call_{}", text.split_once('_')?.1).parse::<CallId>().ok()?.0)
}

pub(super) struct Fixture {
    pub bench: Bench,
    /// In the order of [`PEOPLE`].
    pub variables: Vec<Variables>,
    pub site: String,
    /// When seeding began, in ms.
    pub started_at: u64,
}

impl Drop for Fixture {
    fn drop(&mut self) {
        self.bench.context.stop.cancel();
    }
}

impl Fixture {
    /// Seeds the marked data on a site with these additional sections.
    pub async fn seed(sections: &str) -> Self {
        let bench = bench().await;
        crate::tts::install_mock_tts(&bench);
        let now = bench.context.now();
        let variables = PEOPLE.iter().zip(1..).map(|(person, n): (_, u8)| {
            let pairs = json!({
                "m": person.marker, "mention": person.mention, "number": person.number, "client": person.client,
                "n": n.to_string(), "unit": format!("{}{n}", person.client), "api": bench.address.to_string(),
                "now": now.rfc3339(), "now_ms": now.0.to_string(), "later": now.plus(3_600_000).rfc3339(),
                "today": now.rfc3339()[..10],
            });
            Variables(serde_json::from_value(pairs).expect("strings"))
        });
        let variables: Vec<_> = variables.collect();
        let mut site = expand(&data_file("site.toml"), |name| variables[0].get(name)) + sections;
        site.extend(variables.iter().map(|vars| expand(&data_file("unit.toml"), |name| vars.get(name))));
        let mut fixture = Self { bench, variables, site, started_at: now.0 };
        fixture.apply(&fixture.site).await;
        fixture.run_script().await;
        // Help request alarms are raised by a background job, so wait for them.
        let raised = fixture.bench.context.until(|state| {
            PEOPLE.iter().all(|person| state.alarms.values().any(|alarm| alarm.what.contains(person.mention)))
        });
        tokio::time::timeout(Duration::from_secs(60), raised).await.expect("the alarms are raised");
        fixture
    }

    pub async fn apply(&self, site: &str) {
        let wav = strowger_media::Clip::from_pcm(vec![4_000; 800]).to_wav();
        let files: [(&str, &[u8]); 4] = [
            ("faq.csv", b"question,answer\nzeta-question,zeta-answer\n"),
            ("hook.secret", &[b'7'; 48]),
            ("sms.secret", b"password"),
            ("prompt.wav", &wav),
        ];
        let (status, _, text) = self.bench.request("POST", "/v1/site", Some(&upload(site, &files, false))).await;
        assert_eq!(status, 200, "{text}");
    }

    /// Runs each line of `plant.txt` for each person.
    async fn run_script(&mut self) {
        let mut errors = Vec::new();
        for line in super::statements(&data_file("plant.txt")) {
            let (only, line) = line.strip_prefix('@').and_then(|rest| rest.split_once(' ')).unwrap_or(("", line));
            let (line, capture) = line.split_once(" => ").unwrap_or((line, ""));
            let (name, pointer) = capture.split_once(' ').unwrap_or((capture, "/id"));
            for (index, person) in PEOPLE.iter().enumerate() {
                if !["", person.client, person.marker].contains(&only) {
                    continue;
                }
                let vars = &self.variables[index];
                let line = expand(line, |name| vars.get(name));
                let result = self.step(vars, &line).await.and_then(|result| match result.pointer(pointer) {
                    _ if name.is_empty() => Ok(String::new()),
                    Some(value) => Ok(value.as_str().map_or_else(|| value.to_string(), str::to_owned)),
                    None => Err(format!("no {pointer} in {result}")),
                });
                errors.extend(result.as_ref().err().map(|error| format!("{line}: {error}")));
                self.variables[index].0.insert(name.to_owned(), result.unwrap_or_default());
            }
        }
        assert_none(errors);
    }

    async fn step(&self, vars: &Variables, line: &str) -> Result<Value, String> {
        let bench = &self.bench;
        let (verb, rest) = line.split_once(' ').expect("a verb and an argument");
        let (target, body) = rest.split_once(' ').unwrap_or((rest, ""));
        match verb {
            "LET" => return Ok(json!({"id": rest})),
            "ITEM" => return Ok(json!({"id": rest.rsplit('/').next()})),
            "SLEEP" => tokio::time::sleep(Duration::from_millis(target.parse().expect("ms"))).await,
            "AUDIO" => bench.store_audio(target.parse().map_err(|_| "no recording")?).await,
            "PIN" => self.change_voicemail_pin(target.parse().map_err(|_| "no call")?).await,
            "SPEECH" => {
                let message = bench
                    .context
                    .state
                    .read()
                    .messages
                    .values()
                    .find(|row| row.call.to_string() == target)
                    .map(|row| row.id)
                    .ok_or("no voicemail")?;
                propose(bench, strowger_model::command::Command::VoicemailSilenceChecked { message, is_silent: false })
                    .await;
            }
            "STATEMENT" => {
                let now = bench.context.now();
                let month =
                    BillingMonth::containing(&bench.context.state.read(), &target.into(), now).expect("a client");
                strowger_background::reporting::statements::finalise(&bench.context, month).await.expect("stored");
            }
            "PROPOSE" => {
                let command = serde_json::from_str(rest).map_err(|error| error.to_string())?;
                if let Reply::Refused(rejection) = propose(bench, command).await {
                    return Err(rejection.to_string());
                }
            }
            "CALL" | "DIAL" => {
                let from = match verb {
                    "DIAL" => Caller::from_extension(body.into()),
                    _ => Caller { display: body.to_owned(), ..strowger_kit::world::caller(&vars.get("number")) },
                };
                return Ok(match propose_arrival(bench, from, target).await {
                    Reply::Call { call, .. } => json!({"id": call.to_string()}),
                    other => json!(format!("{other:?}")),
                });
            }
            "ANSWER" | "HANGUP" | "DTMF" | "PLAYED" => {
                self.signal(target.parse().map_err(|_| "no call")?, verb, body).await;
            }
            _ => return self.http_step(vars, verb, target, body).await,
        }
        Ok(Value::Null)
    }

    async fn http_step(&self, vars: &Variables, verb: &str, target: &str, body: &str) -> Result<Value, String> {
        let (mut method, mut path) = (verb, target);
        let mut body = serde_json::from_str(body).unwrap_or_else(|_| json!(body));
        if verb == "COMMAND" {
            (body["id"], body["type"]) = (json!("plant"), json!(target));
            (method, path) = ("POST", "/v1/commands");
        }
        let token = vars.0.get("bearer").filter(|token| *token != "admin").unwrap_or(&self.bench.token);
        let (status, text) = self.send(token, &Request::new(method, path, body)).await;
        let is_own = |item: &Value| ["m", "unit"].iter().any(|name| item.to_string().contains(&vars.get(name)));
        match serde_json::from_str(&text).unwrap_or_default() {
            _ if status >= 300 => Err(text),
            Value::Array(list) => {
                Ok(list.iter().find(|item| is_own(item)).or(list.first()).cloned().unwrap_or_default())
            }
            value => Ok(value),
        }
    }

    /// Simulates an action by the parties of a call.
    pub async fn signal(&self, call: CallId, verb: &str, digit: &str) {
        let Some(row) = self.bench.context.state.read().calls.get(&call).cloned() else {
            return;
        };
        let observations = row.legs.iter().filter(|leg| leg.is_live()).filter_map(|leg_row| {
            let leg = leg_row.id;
            match (verb, row.prompt()) {
                ("ANSWER", _) => leg_row.answered_at.is_none().then(|| answered(leg)),
                ("HANGUP", _) => Some(ended(leg, Cause::NORMAL)),
                ("DTMF", _) => Some(Observation::Dtmf { leg, digit: DtmfDigit::parse(digit.parse().ok()?)? }),
                _ if leg_row.role != LegRole::Caller => Some(Observation::WhisperEnded { leg }),
                (_, Some((prompt, _))) => Some(Observation::MenuAnswered { leg, prompt, answer: IvrInput::NoInput }),
                (_, None) => Some(Observation::Confirmed { leg }),
            }
        });
        self.bench.observe(call, observations.collect()).await;
    }

    /// Sets a PIN in the options menu of `*97`.
    async fn change_voicemail_pin(&self, call: CallId) {
        let row = self.bench.context.state.read().calls[&call].clone();
        let (leg, first) = (row.legs[0].id, row.prompts);
        let answer = |prompt, answer| Observation::MenuAnswered { leg, prompt, answer };
        let dtmf = |digit| IvrInput::Digit(DtmfDigit::parse(digit).expect("a digit"));
        let inputs = vec![
            answer(first, dtmf('0')),
            answer(first + 1, dtmf('5')),
            Observation::NewPin { leg, prompt: first + 2, hash: PinHash::new("4711", [1; 32]) },
            answer(first + 3, IvrInput::Code { is_valid: true }),
        ];
        self.bench.observe(call, inputs).await;
    }

    pub async fn end_live_calls(&self) {
        let calls: Vec<_> = self.bench.context.state.read().calls.keys().copied().collect();
        for call in calls.into_iter().rev() {
            self.signal(call, "HANGUP", "").await;
        }
    }

    /// Strings that occur only in the first client's data: its names, its customers' markers and its row IDs.
    pub fn first_client_markers(&self) -> Vec<String> {
        let ids = self.variables[..2].iter().flat_map(Variables::values).filter(|value| numeric_id(value).is_some());
        let texts = [
            SUBJECT.client,
            SUBJECT.marker,
            SUBJECT.mention,
            THIRD_PARTY.marker,
            THIRD_PARTY.mention,
            THIRD_PARTY.subscriber_number(),
        ];
        texts.map(str::to_owned).into_iter().chain(ids.cloned()).collect()
    }

    /// The status and body of a response. Archives and workbooks are unpacked.
    pub async fn send(&self, token: &str, request: &Request) -> (u16, String) {
        let Request { method, path, body, .. } = request;
        let body = body.as_str().map_or_else(|| body.to_string(), str::to_owned);
        // HTTP/1.0 avoids a chunked response. A non-loopback `Host` makes `/metrics` require a token.
        let message = format!(
            "{method} {path} HTTP/1.0\r\nHost: pbx.invalid\r\nAuthorization: Bearer {token}\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut stream = TcpStream::connect(self.bench.address).await.expect("connected");
        stream.write_all(message.as_bytes()).await.expect("sent");
        let mut head = Vec::new();
        stream.read_to_end(&mut head).await.expect(path);
        let end = head.windows(4).position(|part| part == b"\r\n\r\n").expect(path);
        let mut body = head.split_off(end + 4);
        if body.starts_with(b"PK") {
            let mut archive = zip::ZipArchive::new(Cursor::new(std::mem::take(&mut body))).expect(path);
            for index in 0..archive.len() {
                archive.by_index(index).expect(path).read_to_end(&mut body).expect(path);
                body.push(b'\n');
            }
        }
        let status = String::from_utf8_lossy(&head[9..12]).parse().expect("a status");
        (status, String::from_utf8_lossy(&body).into_owned())
    }
}
