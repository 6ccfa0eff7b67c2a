//! One-way messages between nodes.

use std::pin::Pin;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use strowger_cluster::{PeerHandler, RequestPriority};
use strowger_kit::cluster::{block_on, cluster_of, wait};
use strowger_port::NodeNumber;

const TIMEOUT: Duration = Duration::from_secs(10);

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Vec<u8>, String>> + Send>>;

struct Inbox(mpsc::Sender<Vec<u8>>);

impl PeerHandler for Inbox {
    fn call(&self, _: NodeNumber, _: RequestPriority, body: Vec<u8>) -> ResponseFuture {
        Box::pin(async { Ok(body) })
    }

    fn message(&self, _: NodeNumber, body: Vec<u8>) {
        let _ = self.0.send(body);
    }
}

#[test]
fn first_message_to_a_restarted_node_arrives() {
    let mut nodes = cluster_of(3, |_| {});
    let receiver = nodes[2].cluster().node();
    for start in 0..3 {
        let (inbox, messages) = mpsc::channel();
        nodes[2].cluster().set_handler(Arc::new(Inbox(inbox)));
        let sender = nodes[0].cluster();
        wait("the receiver responds", || {
            let call = sender.call(receiver, RequestPriority::Control, Vec::new(), Duration::from_secs(1));
            block_on(call).is_ok()
        });
        for number in 0..2 {
            sender.send(receiver, vec![start, number]).expect("queued");
        }
        for number in 0..2 {
            assert_eq!(messages.recv_timeout(TIMEOUT), Ok(vec![start, number]));
        }
        nodes[2].close();
        nodes[2].open(|_| {});
    }
}
