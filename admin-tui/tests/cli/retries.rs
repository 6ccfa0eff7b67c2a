//! A write whose response is lost is retried only if the cluster deduplicates it.

use super::*;

/// Runs a write against a node that drops the first POST. Returns the exit code and the keys of all POSTs.
fn run_with_lost_response(header: &'static str, command: &str) -> (i32, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port on loopback");
    let url = format!("http://{}", listener.local_addr().expect("a bound address"));
    let (sender, keys) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let mut is_first = true;
        for mut socket in listener.incoming().flatten() {
            let lines = BufReader::new(&socket).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            if let Some(key) = head.into_iter().find(|line| line.starts_with("idempotency-key")) {
                sender.send(key).expect("the receiver is alive");
                if std::mem::take(&mut is_first) {
                    continue;
                }
            }
            let body = r#"{"id":"1","outcome":"done","error":null}"#;
            let _ = write!(
                socket,
                "HTTP/1.1 200 OK\r\n{header}Connection: close\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            );
            let _ = socket.shutdown(std::net::Shutdown::Write);
            let _ = socket.read_to_end(&mut Vec::new());
        }
    });
    (exit_code(&run(&url, &Vec::from_iter(command.split(' ')))), keys.try_iter().collect())
}

#[test]
fn lost_write_is_retried_with_the_same_key() {
    let (code, keys) = run_with_lost_response("Strowger-Idempotency-Window-Ms: 86400000\r\n", "call hangup call_1");
    assert_eq!((code, keys.len()), (0, 2));
    assert_eq!(keys[0], keys[1]);
}

#[test]
fn lost_write_is_not_retried_if_its_key_was_ignored() {
    for header in ["", "Strowger-Idempotency-Window-Ms: 0\r\n"] {
        let (code, keys) = run_with_lost_response(header, "call hangup call_1");
        assert_eq!((code, keys.len()), (4, 1), "{header}");
    }
}

#[test]
fn level_3_options_are_not_sent_to_older_nodes() {
    for command in [
        "call dial 1001 030123456 --customer-first",
        "call dial 1001 030123456 --caller-id +4930555010",
        "token add --role supervisor --ami",
        "token add --role supervisor --team north",
    ] {
        for (header, expected) in [("", (1, 0)), ("Strowger-Idempotency-Window-Ms: 86400000\r\n", (0, 2))] {
            let (code, keys) = run_with_lost_response(header, command);
            assert_eq!((code, keys.len()), expected, "{command}");
        }
    }
}
