//! How commands find nodes: from a login, and from the discovery cache.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use super::*;

/// Runs the CLI with `dir` as the configuration home and `input` as stdin.
fn run_as_user(folder: &Path, words: &[&str], typed: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_strowger"));
    for setting in ["STROWGER_API", "STROWGER_TOKEN_FILE", "STROWGER_CA_FILE"] {
        command.env_remove(setting);
    }
    let command = command.env("XDG_CONFIG_HOME", folder).args(words);
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.stderr(Stdio::piped()).spawn().expect("the binary runs");
    let mut stdin = child.stdin.take().expect("piped above");
    stdin.write_all(typed.as_bytes()).expect("stdin written");
    drop(stdin);
    child.wait_with_output().expect("the process exits")
}

#[test]
fn after_a_login_commands_need_no_flags() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let node = TinyNode::start(&[("GET /v1/nodes/addresses", 200, "[]"), ("GET /v1/agents", 200, AGENTS)]);
    let refused = run_as_user(folder.path(), &["login", &node.url], "two words");
    assert_eq!(code(&refused), 2, "{}", stderr(&refused));
    let own = folder.path().join("strowger");
    assert!(!own.exists(), "nothing is stored");

    let done = run_as_user(folder.path(), &["login", &node.url], "s3cret\n");
    assert_eq!(code(&done), 0, "{}", stderr(&done));
    assert!(stdout(&done).contains(&node.url), "{}", stdout(&done));
    for name in ["admin.token", "nodes"] {
        let about = std::fs::metadata(own.join(name)).expect("stored");
        assert_eq!(about.permissions().mode() & 0o777, 0o600, "{name}");
    }
    let list = run_as_user(folder.path(), &["agent", "list"], "");
    assert_eq!(code(&list), 0, "{}", stderr(&list));
    let asked = node.asked();
    let is_agents = |one: &String| one.contains("/v1/agents Bearer s3cret");
    assert!(asked.iter().any(is_agents), "{asked:?}");
}

#[test]
fn learned_node_is_asked_when_the_only_one_named_is_dead() {
    let node = TinyNode::start(&[("GET /v1/agents", 200, "[]")]);
    let folder = tempfile::tempdir().expect("a temporary directory");
    let token = folder.path().join("my.token");
    std::fs::write(&token, "s3cret\n").expect("written");
    let dead = dead_url();
    let learned = format!("{dead}\n{}\n", node.url);
    std::fs::write(folder.path().join("my.token.nodes"), learned).expect("written");
    let words = ["--token-file", token.to_str().expect("UTF-8"), "agent", "list"];
    let output = run(&dead, &words);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    // The configured node is not in the cache, so the cached nodes are not tried.
    assert_eq!(code(&run("http://127.0.0.99:9", &words)), 4);
}

#[test]
fn learned_node_that_is_down_is_not_forgotten() {
    let addresses = r#"["127.0.0.1","127.0.0.2","127.0.0.3"]"#;
    let node = TinyNode::start(&[("GET /v1/agents", 200, "[]"), ("GET /v1/nodes/addresses", 200, addresses)]);
    let folder = tempfile::tempdir().expect("a temporary directory");
    let token = folder.path().join("my.token");
    let known = folder.path().join("my.token.nodes");
    let down = node.url.replace("127.0.0.1", "127.0.0.2");
    let long_ago = SystemTime::now() - Duration::from_secs(3_600);
    for (path, text) in [(&token, "s3cret\n".to_owned()), (&known, format!("{}\n{down}\n", node.url))] {
        let mut file = std::fs::File::create(path).expect("file created");
        file.write_all(text.as_bytes()).expect("written");
        file.set_modified(long_ago).expect("mtime set");
    }
    let token = token.to_str().expect("UTF-8");
    let output = node.run(&["--token-file", token, "agent", "list"]);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    let written = known.metadata().and_then(|about| about.modified());
    assert!(written.expect("an mtime") > long_ago, "discovery refreshed the cache");
    // The third address has never responded.
    let nodes = std::fs::read_to_string(&known).expect("readable cache");
    assert_eq!(nodes, format!("{}\n{down}\n", node.url));
}

#[test]
fn refusal_of_a_large_site_is_heard() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    // Like a real node, reject the token without reading the body.
    std::thread::spawn(move || {
        for mut socket in listener.incoming().flatten() {
            let lines = BufReader::new(&socket).lines();
            let head = lines.map_while(Result::ok);
            head.take_while(|line| !line.is_empty()).for_each(drop);
            let refusal = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n";
            socket.write_all(refusal).expect("response written");
        }
    });
    let folder = tempfile::tempdir().expect("a temporary directory");
    let site = folder.path().join("site.toml");
    let text = "[[queue]]\nname = \"main\"\nmusic = \"hold.wav\"\n";
    std::fs::write(&site, text).expect("file written");
    let music = vec![0; 4_000_000];
    std::fs::write(folder.path().join("hold.wav"), music).expect("file written");
    let site = site.to_str().expect("a UTF-8 path");
    let output = run(&url, &["site", "apply", site]);
    assert_eq!(code(&output), 1, "{}", stderr(&output));
}
