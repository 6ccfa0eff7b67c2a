//! A paginated JSON sync either imports every page or fails.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use super::counts;
use crate::{bench, text_at};

/// For each request in order: the expected request target, and the status and body of the response.
const SCRIPT: [(&str, u16, &str); 9] = [
    ("/c", 200, r#"{"results": [{"id": "1"}], "paging": {"next": {"after": "1"}}}"#),
    ("/c?after=1", 502, ""),
    ("/c?after=1", 204, ""),
    ("/c?after=1", 200, r#"{"results": [{"id": "2"}], "paging": {"next": {"after": "2"}}}"#),
    ("/c?after=2", 200, r#"{"results": [{"#),
    ("/c?after=2", 200, r#"{"results": [{"id": "3"}], "total": 3}"#),
    ("/c", 200, r#"{"results": [{"id": "1"}], "has_more": true}"#),
    ("/c", 200, r#"{"results": [{"id": "1"}], "meta": {"nextCursor": "x"}}"#),
    ("/c", 200, r#"{"results": [{"id": "1"}], "total": 3}"#),
];

#[tokio::test(flavor = "multi_thread")]
async fn sync_retries_pages_and_fails_on_partial_results() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("bound");
    let server = std::thread::spawn(move || {
        for (target, status, body) in SCRIPT {
            let (mut stream, _) = listener.accept().expect("a connection");
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            assert_eq!(head.first(), Some(&format!("GET {target} HTTP/1.1")));
            let response = format!("HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).expect("the client reads");
        }
    });
    let (bench, reported) = (bench().await, &mut BTreeSet::new());
    let keys = format!("url = 'http://{address}/c'\nitems = 'results'\nfields = {{id = 'id', name = 'id'}}");
    bench.configure_sync(&keys, &[]).await;
    let sync_status = bench.run_sync(0, reported).await;
    assert_eq!((text_at(&sync_status, "/state"), counts(&sync_status)), ("ended", [3, 3, 0, 0]), "{sync_status}");
    for (days, field) in [(1, "has_more"), (2, "nextCursor"), (3, "total")] {
        let sync_status = bench.run_sync(days, reported).await;
        assert_eq!(text_at(&sync_status, "/state"), "failed", "{sync_status}");
        assert!(sync_status.to_string().contains(field), "{sync_status}");
    }
    server.join().expect("the requests match the script");
    bench.context.stop.cancel();
}
