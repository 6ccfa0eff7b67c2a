//! Users on a real cluster: invitations, passwords, TOTP, sessions, CSRF and hot desking.

mod embedded;
mod pages;
mod portal;
mod sso;

use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use ureq::http::{Request, Response};

const PASSWORD: &str = "violet 电车 ladder";

/// An HTTP client with a cookie jar. It sends the same cookies to every node, as if the nodes shared a DNS name.
#[derive(Clone, Default)]
struct WebClient(BTreeMap<String, String>);

impl WebClient {
    fn send(&mut self, method: &str, url: &str, headers: &[(&str, &str)], body: &str) -> Response<Value> {
        let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0).proxy(None);
        let cookies: Vec<String> = self.0.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let mut request = Request::builder().method(method).uri(url).header("cookie", cookies.join("; "));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let agent = config.timeout_global(Some(DEADLINE)).build().new_agent();
        let response = match body {
            "" => agent.run(request.body(()).expect("a request")),
            _ => agent.run(request.body(body).expect("a request")),
        };
        let response = response.expect("a response");
        for cookie in response.headers().get_all("set-cookie") {
            let pair = cookie.to_str().expect("ASCII").split(';').next();
            let (name, value) = pair.and_then(|pair| pair.split_once('=')).expect("a cookie");
            self.0.insert(name.to_owned(), value.to_owned());
        }
        response.map(|mut body| body.read_json().unwrap_or_default())
    }

    /// Sends a request such as `GET /v1/session` with the headers of a same-origin browser request.
    fn call(&mut self, base: &str, request: &str, body: Value) -> Value {
        let (method, path) = request.split_once(' ').expect("a method and a path");
        let headers = [("origin", base), ("x-requested-with", "strowger"), ("content-type", "application/json")];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.send(method, &format!("{base}{path}"), &headers, &body).into_body()
    }

    /// Like [`Self::call`], but returns the error code or `ok`.
    fn outcome(&mut self, base: &str, request: &str, body: Value) -> String {
        let response = self.call(base, request, body);
        assert!(!response.is_null(), "{request} returned no JSON");
        response["error"]["code"].as_str().unwrap_or("ok").to_owned()
    }

    fn accept_invitation(base: &str, link: &str) -> Self {
        let mut client = Self::default();
        let body = json!({"invitation": invitation_secret(link), "password": PASSWORD});
        assert_eq!(client.outcome(base, "POST /v1/login/invitation", body.clone()), "ok");
        assert_eq!(client.outcome(base, "POST /v1/login/invitation", body), "SW0753");
        client
    }

    fn wait_for_session(&mut self, base: &str, name: Option<&str>) {
        eventually(DEADLINE, &format!("the session at {base} is {name:?}"), || {
            (self.call(base, "GET /v1/session", Value::Null)["name"].as_str() == name).then_some(())
        });
    }
}

fn invitation_secret(link: &str) -> &str {
    link.split_once("/invite#").expect("an invitation link").1
}

fn stdout(command: &mut Command) -> String {
    let (code, out, err) = binaries::run(command);
    assert_eq!(code, 0, "{command:?}: {err}");
    out.trim().to_owned()
}

fn cli(cluster: &Cluster, line: &str) -> String {
    stdout(cluster.client().args(line.split(' ')))
}

fn base_urls(cluster: &Cluster) -> [String; 3] {
    [1, 2, 3].map(|node| cluster.api(node).base().to_owned())
}

fn wait_for_agent_state(cluster: &Cluster, agent: &str, state: &str) {
    eventually(DEADLINE, &format!("{agent} is {state}"), || {
        (cluster.any_api().get(&format!("/v1/agents/{agent}")).ok()?.json["state"] == state).then_some(())
    });
}

#[test]
fn sessions_survive_a_node_failure_until_revoked() {
    let mut cluster = Cluster::start("basic.toml");
    let [node1, node2, node3] = base_urls(&cluster);
    let mut sue = WebClient::accept_invitation(&node1, &cli(&cluster, "user add Sue --role supervisor --queue main"));
    cli(&cluster, "queue add sales");
    cli(&cluster, "queue add-agent sales a2");
    let shared_agent = json!({"name": "a2", "role": "agent"});
    assert_eq!(sue.outcome(&node1, "POST /v1/users", shared_agent), "SW0650");
    cli(&cluster, "queue remove-agent sales a2");
    cli(&cluster, "queue remove-agent main a2");
    let assignment = json!({"queue": "main", "agent": "a2", "for_s": 600});
    sue.call(&node1, "POST /v1/loans", assignment);
    let assigned_agent = json!({"name": "a2", "role": "agent"});
    assert_eq!(sue.outcome(&node1, "POST /v1/users", assigned_agent), "SW0650");
    for role in ["admin", "supervisor", "reader"] {
        assert_eq!(sue.outcome(&node1, "POST /v1/users", json!({"name": "eve", "role": role})), "SW0650");
    }
    let invitation = sue.call(&node1, "POST /v1/users", json!({"name": "王芳", "role": "agent", "agent": "a1"}));
    let mut agent = WebClient::accept_invitation(&node1, invitation["link"].as_str().expect("a link"));
    assert_eq!(agent.send("GET", &format!("{node1}/"), &[], "").headers()["location"], "/agent");
    assert_eq!(agent.outcome(&node1, "GET /v1/users", Value::Null), "SW0650");
    assert!(cluster.command_list(&["token", "list"]).is_empty());

    let (csrf_header, foreign_origin) = (("x-requested-with", "strowger"), ("origin", "http://127.0.0.1:9"));
    for (method, path, headers, body) in [
        ("POST", "/v1/logout", vec![], "{}"),
        ("POST", "/v1/logout", vec![csrf_header, foreign_origin], "{}"),
        ("GET", "/v1/events", vec![foreign_origin], ""),
        ("GET", "/v1/desk", vec![("sec-fetch-site", "same-site")], ""),
    ] {
        let response = agent.send(method, &format!("{node1}{path}"), &headers, body);
        assert_eq!(response.body()["error"]["code"], "SW0755", "{path} {headers:?}");
    }

    cluster.kill(1);
    let sign_in = json!({"id": "x", "type": "agent_sign_in", "agent": "a1"});
    eventually(DEADLINE, "the session works on a survivor", || {
        (agent.outcome(&node2, "POST /v1/commands", sign_in.clone()) == "ok").then_some(())
    });
    assert_eq!(agent.clone().outcome(&node2, "POST /v1/logout", json!({})), "ok");
    agent.wait_for_session(&node3, None);
    wait_for_agent_state(&cluster, "a1", "signed_out");

    let api = cluster.api(3).with_token(&sue.0["strowger_session"]);
    let mut events = api.events("").expect("the stream opens");
    cli(&cluster, "user remove sue");
    eventually(DEADLINE, "the stream closes", || events.poll().err());
    sue.wait_for_session(&node3, None);
}

#[test]
fn totp_codes_work_once_and_guessing_is_throttled() {
    let cluster = Cluster::start("basic.toml");
    let [node1, ..] = base_urls(&cluster);
    let mut sue = WebClient::accept_invitation(&node1, &cli(&cluster, "user add sue --role supervisor"));
    let mut other = WebClient::default();
    let login = |password: &str, code: Option<&str>| json!({"user": "SUE", "password": password, "code": code});
    assert_eq!(other.outcome(&node1, "POST /v1/login", login(PASSWORD, None)), "ok");

    let key = sue.call(&node1, "POST /v1/session/totp", json!({}));
    let secret = key["secret"].as_str().expect("a key");
    let oathtool = |time| stdout(Command::new("oathtool").args(["--totp", "--base32", "--now", time, secret]));
    let enable = json!({"password": PASSWORD, "secret": secret, "code": oathtool("now")});
    assert_eq!(sue.outcome(&node1, "PUT /v1/session/totp", enable), "ok");
    other.wait_for_session(&node1, None);
    sue.wait_for_session(&node1, Some("sue"));
    assert_eq!(other.outcome(&node1, "POST /v1/login", login(PASSWORD, None)), "SW0751");

    let as_sue = |arguments: &[&str]| {
        let mut command = binaries::strowger();
        command.env("XDG_CONFIG_HOME", cluster.dir().join("sue")).args(arguments);
        command
    };
    let code = oathtool("30 seconds");
    let mut child = as_sue(&["login", &node1, "--user", "sue"]).stdin(Stdio::piped()).spawn().expect("the CLI starts");
    writeln!(child.stdin.take().expect("a pipe"), "{PASSWORD}\n{code}").expect("writable stdin");
    assert!(child.wait().expect("the CLI exits").success());
    let (_, _, refusal) = binaries::run(&mut as_sue(&["token", "list"]));
    assert!(refusal.contains("sue with role supervisor"), "{refusal}");
    stdout(&mut as_sue(&["logout"]));
    assert_eq!(cluster.command_list(&["user", "list"])[0]["sessions"], 1);

    assert_eq!(other.outcome(&node1, "POST /v1/login", login(PASSWORD, Some(&code))), "SW0750");
    for _ in 1..10 {
        assert_eq!(other.outcome(&node1, "POST /v1/login", login("guess", None)), "SW0750");
    }
    assert_eq!(other.outcome(&node1, "POST /v1/login", login(PASSWORD, None)), "SW0752");
    let link = cli(&cluster, "user reset sue");
    sue.wait_for_session(&node1, None);
    WebClient::accept_invitation(&node1, &link);
    assert_eq!(other.outcome(&node1, "POST /v1/login", login(PASSWORD, None)), "ok");
    assert!(cli(&cluster, "audit --by sue --json").contains("invalid credentials"));
}

#[test]
fn hot_desking_signs_in_on_any_phone_without_recording_the_pin() {
    const PIN: &str = "8305927461";
    let cluster = Cluster::start("basic.toml");
    let [node1, ..] = base_urls(&cluster);
    let mut amy = WebClient::accept_invitation(&node1, &cli(&cluster, "user add amy --agent a1 --number 42"));
    assert_eq!(amy.outcome(&node1, "PUT /v1/session/pin", json!({"pin": PIN})), "ok");
    let (address, server) = ("127.0.0.75".parse().expect("an address"), cluster.service(0));
    let desk = Phone::new(address, "1004", &cluster.password("1004"), 620);
    assert_eq!(desk.register(server, 120), Some(200));

    let call = desk.call(server, "*1142");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().counts().received > 0).expect("the prompt plays");
    call.audio().send_dtmf(&format!("12#{PIN}#"));
    call.ended(DEADLINE).expect("the confirmation ends");
    wait_for_agent_state(&cluster, "a1", "ready");

    let caller = Phone::new(address, "5550001", "", 440);
    let waiting = caller.call(server, "4008");
    desk.incoming(1, DEADLINE).expect("the queue rings the hot desk");
    waiting.hang_up();
    wait_for_agent_state(&cluster, "a1", "ready");
    let dial = |from| json!({"id": "x", "type": "call_dial", "extension": from, "to": "4008"});
    assert_eq!(amy.outcome(&node1, "POST /v1/commands", dial("1005")), "SW0650");
    assert_eq!(amy.outcome(&node1, "POST /v1/commands", dial("1004")), "ok");

    // The directory holds the Raft logs, CDRs, events and log files of all nodes.
    let files_with = |text| binaries::run(Command::new("grep").args(["-rlF", text]).arg(cluster.dir())).1;
    assert_ne!(files_with("call.pin_refused"), "");
    assert_eq!(files_with(PIN) + &files_with(PASSWORD), "");
}
