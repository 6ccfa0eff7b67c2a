//! The site configuration that all flows share.

/// Number of transfer cases. Each case has its own numbers: one of the prefixes below, followed by the case number.
pub(super) const CASES: usize = 24;
/// The transferring agent's extension.
pub(super) const AGENT: &str = "11";
/// The transfer target's extension, where another agent works.
pub(super) const TARGET_AGENT: &str = "12";
/// The other member of the ring group.
pub(super) const GROUP_MEMBER: &str = "13";
/// The queue that the customer calls.
pub(super) const QUEUE: &str = "41";
/// The other agent's queue.
pub(super) const OTHER_QUEUE: &str = "42";
/// A ring group.
pub(super) const GROUP: &str = "43";
/// A parking slot.
pub(super) const PARK_SLOT: &str = "71";

/// Everything except the transfer cases. Extensions from 1400 up belong to the other flows.
const BASE_SITE: &str = r#"
[cluster]
service_addresses = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5", "127.0.0.6"]
takeover = "address"

[tenant]
name = "demo"
domain = "demo.invalid"
digest = ["MD5"]
music = "hold.wav"
recording_notice = "hello.wav"
recording_refuse_key = "9"

[[extension]]
range = "1400-1459"

[[extension]]
range = "1460"
calls_out = 0

[[extension]]
range = "1461-1489"

[[extension]]
range = "1500-1549"

[[park]]
range = "7190"

[[room]]
number = "7800"

[[room]]
number = "7801"
pin = "2468"

[[room]]
number = "7802"
personal = true

[[queue]]
name = "back"
wrap_s = 0
missed_max = 0
music = "hold.wav"

[[number]]
number = "4190"
target = "queue:back"

[[agent]]
id = "back"
extension = "1448"
queues = ["back"]
signed_in = true

[[queue]]
name = "coached"
music = "hold.wav"

[[number]]
number = "4191"
target = "queue:coached"

[[agent]]
id = "coached"
extension = "1520"
queues = ["coached"]
signed_in = true

[[number]]
number = "4192"
target = "extension:1523"
record = "always"

[[ring_group]]
name = "away"
numbers = ["600"]
members = ["1403"]
ring_s = 2

[[ring_group]]
name = "find"
numbers = ["601"]
members = ["1470-1471"]
ring = "in_turn"
ring_s = 2

[[trunk]]
name = "carrier"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/31"]
channels = 100
qualify_s = 0

[[route]]
prefix = "9"
strip = 1
trunk = "carrier"
"#;

/// Renders the site file.
pub(super) fn text() -> String {
    let cases = (0..CASES).map(|n| {
        let queue = |name: &str, number: &str, agent: &str, extension: &str| {
            format!(
                "\n[[extension]]\nrange = \"{extension}{n:02}\"\n\
                 \n[[queue]]\nname = \"{name}{n:02}\"\nring_s = 60\nwrap_s = 0\nmissed_max = 0\n\
                 music = \"hold.wav\"\n\
                 \n[[number]]\nnumber = \"{number}{n:02}\"\ntarget = \"queue:{name}{n:02}\"\n\
                 \n[[agent]]\nid = \"{agent}{n:02}\"\nextension = \"{extension}{n:02}\"\n\
                 queues = [\"{name}{n:02}\"]\nsigned_in = true\nauto_answer = true\n"
            )
        };
        let queues = queue("q", QUEUE, "a", AGENT) + &queue("t", OTHER_QUEUE, "b", TARGET_AGENT);
        format!(
            "{queues}\n[[extension]]\nrange = \"{GROUP_MEMBER}{n:02}\"\n\
             \n[[park]]\nrange = \"{PARK_SLOT}{n:02}\"\n\
             \n[[ring_group]]\nname = \"g{n:02}\"\nnumbers = [\"{GROUP}{n:02}\"]\n\
             members = [\"{TARGET_AGENT}{n:02}\", \"{GROUP_MEMBER}{n:02}\"]\n"
        )
    });
    std::iter::once(BASE_SITE.to_owned()).chain(cases).collect()
}
