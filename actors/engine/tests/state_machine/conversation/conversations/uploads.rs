//! Uploaded attachments whose content is stored in a file instead of the replicated log.

use strowger_model::conversation::Attachment;
use strowger_model::ids::BlobId;
use strowger_model::limits::{ATTACHMENT_BYTES, CONVERSATION_BYTES, DAY_MS};
use strowger_model::ports::Table;
use strowger_state::Wake;

use super::*;
use crate::crm::customers::rows_of;

const BYTES: u64 = ATTACHMENT_BYTES as u64;

fn reserve(world: &mut World) -> Attachment {
    Attachment {
        id: commit(world, Change::ReserveUpload(BYTES)).attachment,
        name: "scan.pdf".to_owned(),
        bytes: BYTES,
        ..Attachment::default()
    }
}

fn complete(world: &mut World, file: &Attachment, conversation: Option<InteractionId>) -> bool {
    let change = Change::CompleteUpload { file: file.clone(), conversation, hash: BlobId([7; 32]) };
    try_commit(world, change).is_ok()
}

fn was_woken(world: &World, file: &Attachment) -> bool {
    world.replica.wakes.take().contains(&Wake::Attachment(file.id))
}

#[test]
fn upload_is_usable_from_completion_until_expiry() {
    let mut world = staffed_world(&["amy"]);
    let file = reserve(&mut world);
    let mut message = inbound(EMAIL, "a@example.org", "see the file");
    message.content.attachments.push(file.clone());
    assert!(try_commit(&mut world, Change::Receive(message.clone())).is_err());
    assert!(!complete(&mut world, &Attachment { bytes: 1, ..file.clone() }, None));
    assert!(complete(&mut world, &file, None) && was_woken(&world, &file));
    assert!(!complete(&mut world, &file, None), "the hash is final");
    // An uploader that does not receive the completion reply aborts the upload. That must not delete the completed
    // file.
    commit(&mut world, Change::AbortUpload(file.id));
    let id = receive(&mut world, message);
    assert_eq!(row(&world, id).attachment_bytes, BYTES);
    assert_eq!(rows_of(&world.replica.rows, &[Table::AttachmentChunk]), Vec::new());
    act(&mut world, id, "", close());
    for (days, is_deleted) in [(179, false), (2, true)] {
        world.now += days * DAY_MS;
        world.propose(Command::Tick);
        assert_eq!(read::attachment(&world.replica.rows, file.id).is_none(), is_deleted);
        assert_eq!(was_woken(&world, &file), is_deleted);
    }
}

#[test]
fn aborted_or_expired_reservation_cannot_be_completed() {
    let mut world = staffed_world(&[]);
    let [aborted, abandoned] = [(); 2].map(|()| reserve(&mut world));
    commit(&mut world, Change::AbortUpload(aborted.id));
    assert!(was_woken(&world, &aborted) && !complete(&mut world, &aborted, None));
    world.now += 2 * DAY_MS;
    world.propose(Command::Tick);
    assert!(was_woken(&world, &abandoned) && !complete(&mut world, &abandoned, None));
    assert_eq!(rows_of(&world.replica.rows, &[Table::Attachment]), Vec::new());
}

#[test]
fn files_count_against_the_size_limits() {
    let mut world = staffed_world(&[]);
    assert!(try_commit(&mut world, Change::ReserveUpload(BYTES + 1)).is_err());
    let id = receive_customer_message(&mut world, EMAIL, "a@example.org");
    for total in (1..=CONVERSATION_BYTES / BYTES + 1).map(|count| count * BYTES) {
        let file = reserve(&mut world);
        assert_eq!(complete(&mut world, &file, Some(id)), total <= CONVERSATION_BYTES);
    }
}
