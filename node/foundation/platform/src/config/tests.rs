//! Tests of the node file.

use super::*;

const FULL: &str = r#"
[node]
id = 2
data = "data"
[listen]
address = "127.0.0.2"
sip_udp = 5060
sip_tcp = 5060
sip_tls = 5061
ws = 5080
wss = 5443
api = 8080
cluster = 7400
rtp = "20000-29999"
[limits]
per_source_rps = 200
trusted_sources = ["127.0.0.1/32"]
[log]
file = "log/strowgerd.log"
level = "info"
"#;

fn parse(text: &str, vars: &[(&str, &str)]) -> Result<NodeConfig, OperatorError> {
    let vars = vars.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    NodeConfig::parse(Path::new("/etc/strowger/node.toml"), text, vars)
}

#[test]
fn full_file_parses_with_relative_paths() {
    let config = parse(FULL, &[]).expect("valid");
    assert_eq!(config.id, 2);
    assert_eq!(config.data, Path::new("/etc/strowger/data"));
    assert_eq!(config.listen.rtp, 20_000..=29_999);
    assert_eq!(config.limits.trusted_sources.len(), 1);
    assert_eq!(config.log.file.as_deref(), Some(Path::new("/etc/strowger/log/strowgerd.log")));
}

/// The documented example is valid, lists every key, and shows the defaults.
#[test]
fn documented_node_file_has_the_default_values() {
    let page = include_str!("../../../../../docs/reference/node-file.md");
    let (_, rest) = page.split_once("```toml\n[node]").expect("an example");
    let (example, _) = rest.split_once("```").expect("closing code fence");
    let documented = parse(&format!("[node]{example}"), &[]).expect("valid");
    let short = "[node]\nid = 1\n[listen]\naddress = \"192.0.2.11\"\n";
    assert_eq!(documented, parse(short, &[]).expect("valid"));
    // Obtain the list of all valid keys from the error for an unrecognisable variable.
    let error = parse(short, &[("STROWGER__ZZZZZZZZ__QQQQQQQQ", "1")]).expect_err("unknown");
    let names = error.next.strip_prefix("valid keys: ").expect("all names");
    let example: toml::Table = format!("[node]{example}").parse().expect("TOML");
    for name in names.split(", ") {
        let (section, key) = name.split_once('.').expect(name);
        let table = example.get(section).and_then(toml::Value::as_table);
        let is_documented = table.is_some_and(|keys| keys.contains_key(key));
        assert!(is_documented, "docs/reference/node-file.md lacks `{key}` of [{section}]");
    }
}

#[test]
fn name_servers_default_to_port_53() {
    let servers = "id = 2\nname_servers = [\"192.0.2.53\", \"[::1]:5353\"]";
    let config = parse(&FULL.replace("id = 2", servers), &[]).expect("valid");
    let addresses = config.name_servers.iter().map(ToString::to_string);
    assert_eq!(addresses.collect::<Vec<_>>(), ["192.0.2.53:53", "[::1]:5353"]);
}

#[test]
fn mail_requires_server_sender_and_readable_password() {
    let dir = tempfile::tempdir().expect("temp dir");
    std::fs::write(dir.path().join("mail.secret"), "geheim\n").expect("written");
    let read = |lines: &str| {
        let text = format!("{FULL}[mail]\n{lines}");
        NodeConfig::parse(&dir.path().join("node.toml"), &text, std::iter::empty())
    };
    let required = "server = \"smtps://mail.example\"\nfrom = \"exchange@example.com\"\n";
    let login = "user = \"anna\"\npassword_file = \"mail.secret\"\n";
    let config = read(&format!("{required}{login}")).expect("valid");
    let mail = config.mail.expect("mail is configured");
    assert!(!format!("{mail:?}").contains("geheim"));
    assert_eq!(mail.login, Some(("anna".to_owned(), "geheim".to_owned())));
    for lines in [
        "server = \"smtps://mail.example\"",
        "alarms_to = \"ops@example.com\"",
        &format!("{required}alarms_to = \"ops@example.com; anna\""),
        "server = \"mail.example\"\nfrom = \"exchange@example.com\"",
        "server = \"smtps://mail.example\"\nfrom = \"exchange\"",
        &format!("{required}{}", login.replace("mail.secret", "none")),
        &format!("{required}user = \"anna\""),
        &format!("{}{login}", required.replace("smtps", "smtp")),
    ] {
        assert_eq!(read(lines).expect_err(lines).code, "SW0104", "{lines}");
    }
}

#[test]
fn tls_requires_certificate_and_key() {
    let read = |lines: &str| parse(&format!("{FULL}[tls]\n{lines}"), &[]);
    let (certificate, key) = ("certificate = \"sip.pem\"\n", "key = \"/etc/ssl/sip.key\"\n");
    let tls = read(&format!("{certificate}{key}")).expect("valid").tls;
    let files = TlsFiles { certificate: "/etc/strowger/sip.pem".into(), key: "/etc/ssl/sip.key".into() };
    assert_eq!(tls, Some(files));
    for lines in [certificate, key] {
        assert_eq!(read(lines).expect_err(lines).code, "SW0104");
    }
}

#[test]
fn all_but_id_and_address_have_defaults() {
    let short = parse("[node]\nid = 1\n[listen]\naddress = \"::1\"\n", &[]).expect("valid");
    assert_eq!((short.listen.api, short.listen.cluster), (8080, 7400));
    assert_eq!(short.log.level, LogLevel::Info);
}

#[test]
fn environment_overrides_file() {
    let vars =
        [("STROWGER__LISTEN__API", "9090"), ("STROWGER__LOG__LEVEL", "debug"), ("STROWGER_API", "http://elsewhere")];
    let config = parse(FULL, &vars).expect("valid");
    assert_eq!((config.listen.api, config.log.level), (9090, LogLevel::Debug));
}

#[test]
fn errors_report_their_location() {
    let edit = |from: &str, to: &str| parse(&FULL.replace(from, to), &[]);
    let table = [
        (edit("sip_udp", "sip_upd"), "SW0103", "node.toml:7", "did you mean `sip_udp`?"),
        (edit("[log]", "[logs]"), "SW0103", "node.toml:18", "did you mean `log`?"),
        (edit("api = 8080", "api = 80800"), "SW0104", "node.toml:12", "use 1 to 65535"),
        (edit("api = 8080", "api = \"x\""), "SW0104", "node.toml:12", "an integer"),
        (edit("20000-29999", "29999-20000"), "SW0104", "node.toml:14", "20000-29999"),
        (edit("127.0.0.1/32", "127.0.0.1/99"), "SW0104", "node.toml:17", "network"),
        (edit("\"info\"", "\"loud\""), "SW0104", "node.toml:20", "trace"),
        (edit("id = 2", "id = 0"), "SW0104", "node.toml:3", "use 1 to"),
        (edit("id = 2", "name_servers = [\"dns.example\"]\nid = 2"), "SW0104", "node.toml:3", "192.0.2.53"),
        (edit("id = 2", "bgp_peers = [\"10.9.0.1\"]\nid = 2"), "SW0104", "node.toml:3", "NETWORK=ROUTER"),
        (edit("id = 2", ""), "SW0104", "node.toml:2", "add id = 1"),
        (edit("id = 2", "id = = 2"), "SW0102", "node.toml:3", "TOML"),
        (parse(FULL, &[("STROWGER__LISTEN__APY", "1")]), "SW0103", "STROWGER__LISTEN__APY", "did you mean"),
        (parse(FULL, &[("STROWGER__LISTEN__API", "x")]), "SW0104", "STROWGER__LISTEN__API", "an integer"),
    ];
    for (result, code, location, expected) in table {
        let error = result.expect_err(code);
        let text = error.to_string();
        assert_eq!(error.code, code, "{text}");
        assert!(text.contains(location), "{text} should contain {location}");
        assert!(text.contains(expected), "{text} should contain {expected}");
    }
}

#[test]
fn unroutable_listen_address_is_rejected() {
    for address in ["0.0.0.0", "::", "224.0.0.1"] {
        let text = format!("[node]\nid = 1\n[listen]\naddress = \"{address}\"\n");
        let error = parse(&text, &[]).expect_err(address);
        assert_eq!(error.code, "SW0104", "{error}");
    }
}

#[test]
fn missing_file_error_includes_path() {
    let error = NodeConfig::load(Path::new("/nowhere/node.toml")).expect_err("missing");
    assert_eq!(error.code, "SW0101");
    assert!(error.to_string().contains("/nowhere/node.toml"));
}

#[test]
fn incomplete_archive_sections_are_refused() {
    let s3 = "access_key = 'a'\nsecret_key_file = '/dev/null'\n";
    for (keys, expected) in [
        ("after_days = 7".to_owned(), "exactly one archive destination"),
        ("directory = 'a'\nbucket = 'b'".to_owned(), "exactly one archive destination"),
        ("directroy = 'a'\nafter_days = 7".to_owned(), "directroy"),
        ("endpoint = 'https://s3.example'".to_owned(), "S3 keys are missing"),
        (format!("{s3}endpoint = 's3.example'\nbucket = 'b'"), "not an HTTP"),
        (format!("{s3}endpoint = 'https://s3.example'\nbucket = 'b/c'"), "bucket name"),
        (format!("{s3}endpoint = 'http://192.0.2.1'\nbucket = 'b'\naddressing_style = 'virtual'"), "host name"),
        (
            format!("{s3}endpoint = 'http://s3.example'\nbucket = 'b'\naddressing_style = 'dns'"),
            "invalid `addressing_style`",
        ),
    ] {
        let error = parse(&format!("{FULL}[archive]\n{keys}"), &[]).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
