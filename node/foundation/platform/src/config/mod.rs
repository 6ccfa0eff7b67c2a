//! The node file: identity, addresses, paths and limits of one daemon.
//!
//! It is edited by operators and read once at startup. Environment variables named `STROWGER__SECTION__KEY` override
//! it. Paths are relative to the file. It is not replicated: cluster-wide settings belong to the site.

mod archive;
mod environment;
pub mod oidc;
mod outbound;
pub mod reporting;
pub mod routing;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use rustls_pki_types::CertificateDer;
use strowger_model::cluster::zone;

use crate::http_client::oauth::OAuth;
use crate::http_client::parse_ca_certificates;
use crate::http_client::proxy::ProxySettings;
use crate::object_store::Archive;
use crate::operator_error::{OperatorError, code};
use crate::toml_reader::{Located, Section, TomlErrorCodes, TomlSource};
use crate::{limits, mail_server};

const CODES: TomlErrorCodes = TomlErrorCodes {
    syntax: code::NODE_FILE_SYNTAX,
    unknown: code::NODE_FILE_UNKNOWN_KEY,
    value: code::NODE_FILE_VALUE,
    foreign_key_hint,
};

/// Suggests our equivalent of a `key` that other servers use in this section.
fn foreign_key_hint(section: &str, key: &str) -> Option<&'static str> {
    match (section, key) {
        ("[node]", "datadir" | "data_dir" | "path" | "directory") => Some("use `data`"),
        ("[node]", "number" | "node" | "name") => Some("use `id`, an integer"),
        ("[listen]", "port" | "sip" | "sip_port" | "bindport") => Some("use `sip_udp` and `sip_tcp`"),
        ("[listen]", "host" | "ip" | "bind" | "bindaddr" | "interface") => Some("use `address`"),
        ("[listen]", "http" | "https" | "http_port" | "web") => Some("use `api`"),
        ("[listen]", "rtpstart" | "rtpend" | "rtp_start" | "rtp_end" | "rtp_ports") => {
            Some("use `rtp = \"20000-29999\"`")
        }
        ("[log]", "path" | "filename" | "logfile") => Some("use `file`"),
        ("[log]", "verbosity" | "debug" | "verbose") => Some("use `level`"),
        _ => None,
    }
}

/// Highest node id. Node ids are embedded in other ids and in certificates, and a cluster only ever has a handful of
/// nodes.
const NODE_ID_MAX: u64 = 9_999;

/// The validated node file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    pub file: PathBuf,
    /// The node id, starting at 1.
    pub id: u64,
    pub data: PathBuf,
    /// The node votes, but carries no calls or recordings.
    pub witness: bool,
    /// Its failure domain, such as a building.
    pub zone: Option<String>,
    /// Maps old node addresses to new ones.
    pub moved: BTreeMap<IpAddr, IpAddr>,
    /// DNS servers for resolving trunk hosts; empty = the system's.
    pub name_servers: Vec<SocketAddr>,
    /// The TTS command line.
    pub tts_command: String,
    /// BGP peers and the address hook.
    pub routing: routing::RoutingConfig,
    pub listen: ListenConfig,
    /// `None` if administrators may connect from anywhere.
    pub admin: Option<AdminAccess>,
    pub limits: LimitsConfig,
    pub log: LogConfig,
    /// The SMTP server for voicemail-to-e-mail, if there is one.
    pub mail: Option<MailConfig>,
    /// The operator's certificate for SIP over TLS; `None` = issued by the cluster CA.
    pub tls: Option<TlsFiles>,
    /// The recording archive, if there is one.
    pub archive: Option<Archive>,
    pub backup: Option<crate::continuous_backup::Settings>,
    /// The proxy for outbound HTTP; `None` = the environment's.
    pub proxy: Option<ProxySettings>,
    /// The identity provider for single sign-on, if there is one.
    pub oidc: Option<oidc::Oidc>,
    /// The PostgreSQL database that receives the reporting tables, if there is one.
    pub postgres: Option<reporting::PostgresConfig>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenConfig {
    /// The node's own address: API and cluster. SIP is served on service addresses.
    pub address: IpAddr,
    /// SIP over UDP on every service address held.
    pub sip_udp: u16,
    /// SIP over TCP on every service address held.
    pub sip_tcp: u16,
    /// SIP over TLS on every service address held.
    pub sip_tls: u16,
    /// SIP over unencrypted WebSocket: only on loopback service addresses (127.0.0.0/8), or on all with `ws_open`.
    pub ws: u16,
    /// SIP over secure WebSocket on every service address held.
    pub wss: u16,
    /// Exposes `ws` to other hosts, for a TLS-terminating reverse proxy.
    pub ws_open: bool,
    /// The HTTP API.
    pub api: u16,
    /// Cluster traffic: QUIC on UDP, crash detection on TCP.
    pub cluster: u16,
    /// Phone provisioning over HTTP, on every service address held and on the node's own address.
    pub provisioning: u16,
    /// AMI, on the same addresses; 0 = off.
    pub ami: u16,
    /// AMI over TLS, on the same addresses; 0 = off.
    pub ami_tls: u16,
    /// CSTA, on the same addresses; 0 = off.
    pub csta: u16,
    /// CSTA over TLS, on the same addresses; 0 = off.
    pub csta_tls: u16,
    /// RTP and RTCP ports of every service address.
    pub rtp: RangeInclusive<u16>,
    /// Relays the RTP of plain calls in the kernel, if the daemon has the required privileges.
    pub rtp_in_kernel: bool,
}

/// PEM certificate and key files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The leaf certificate, followed by any intermediates.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Limits administrators to loopback and to client certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminAccess {
    /// The CAs of those certificates; empty for loopback only.
    pub authorities: Vec<CertificateDer<'static>>,
}

/// Rate limits for incoming SIP traffic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LimitsConfig {
    /// SIP requests per second from one source address.
    pub per_source_rps: u32,
    /// Sources that are exempt from rate limits and bans. They must still authenticate.
    pub trusted_sources: Vec<ipnet::IpNet>,
}

#[derive(Clone, Default, PartialEq, Eq)]
pub struct MailConfig {
    /// The SMTP server URL, such as `smtps://mail.example`.
    pub server: String,
    pub from: String,
    /// SMTP user and password, if the server requires them.
    pub login: Option<(String, String)>,
    /// Recipients of alarm notifications.
    pub alarms_to: Vec<String>,
    /// The EHLO name; `None` = the machine's host name.
    pub hostname: Option<String>,
    /// The server's CAs; empty = the system's.
    pub authorities: Vec<rustls_pki_types::CertificateDer<'static>>,
    /// The source of XOAUTH2 tokens, which replace the password.
    pub oauth: Option<OAuth>,
}

impl std::fmt::Debug for MailConfig {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omits the password.
        write!(out, "Mail from {}", self.from)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// The log file, JSON lines; `None` = standard error only.
    pub file: Option<PathBuf>,
    /// `error`, `warn`, `info`, `debug`, `trace`.
    pub level: LogLevel,
    /// Size at which the file is rotated, in MB.
    pub size_mb: u64,
    /// Number of rotated files to retain.
    pub keep: u32,
    /// Retains the SIP messages of recent calls in memory, for `strowger call trace`.
    pub ladder: bool,
    /// `HOST:PORT` of a HEP collector, such as Homer.
    pub hep: Option<String>,
    /// Logs full phone numbers instead of their last four digits.
    pub full_numbers: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    /// Bugs and data loss.
    Error,
    /// Problems that an operator should investigate.
    Warn,
    Info,
    Debug,
    Trace,
}

impl LogLevel {
    const NAMES: [(&'static str, Self); 5] = [
        ("error", Self::Error),
        ("warn", Self::Warn),
        ("info", Self::Info),
        ("debug", Self::Debug),
        ("trace", Self::Trace),
    ];

    /// The level's name in the node file.
    pub fn as_str(self) -> &'static str {
        Self::NAMES.iter().find(|(_, level)| *level == self).map_or("info", |(name, _)| name)
    }
}

impl NodeConfig {
    /// The node file of the packaged service.
    pub const SERVICE_FILE: &str = "/etc/strowger/node.toml";
    /// The data directory of the packaged service.
    pub const SERVICE_DATA: &str = "/var/lib/strowger/data";

    pub fn is_packaged_service(&self) -> bool {
        self.file == Path::new(Self::SERVICE_FILE)
    }

    /// The names of the optional settings that this node has, of those that every node needs.
    pub fn shared_settings(&self) -> Vec<String> {
        let settings = [
            ("[admin]", self.admin.is_some()),
            ("[archive]", self.archive.is_some()),
            ("[backup]", self.backup.is_some()),
            ("[listen] ami", self.listen.ami != 0),
            ("[listen] ami_tls", self.listen.ami_tls != 0),
            ("[listen] csta", self.listen.csta != 0),
            ("[listen] csta_tls", self.listen.csta_tls != 0),
            ("[mail]", self.mail.is_some()),
            ("[mail] alarms_to", self.mail.as_ref().is_some_and(|mail| !mail.alarms_to.is_empty())),
            ("[oidc]", self.oidc.is_some()),
            ("[reporting]", self.postgres.is_some()),
            ("[tls]", self.tls.is_some()),
        ];
        settings.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name.to_owned()).collect()
    }

    /// Reads the node file and the environment.
    pub fn load(file: &Path) -> Result<Self, OperatorError> {
        let unreadable = |reason: String| {
            let next = "specify a node file with --config; `strowgerd init` creates one";
            OperatorError::new(code::NODE_FILE_UNREADABLE, reason, next).at(file.display().to_string())
        };
        let length = std::fs::metadata(file).map_err(|error| unreadable(error.to_string()))?.len();
        if length > limits::NODE_FILE_BYTES_MAX {
            return Err(unreadable(format!("the node file is too large ({length} bytes)")));
        }
        let text = std::fs::read_to_string(file).map_err(|error| unreadable(error.to_string()))?;
        Self::parse(file, &text, std::env::vars())
    }

    /// Parses the node file from `text`, with the given environment variables.
    pub fn parse(
        file: &Path,
        text: &str,
        variables: impl Iterator<Item = (String, String)>,
    ) -> Result<Self, OperatorError> {
        let name = file.display().to_string();
        let dir = file.parent().filter(|parent| !parent.as_os_str().is_empty());
        let dir = dir.unwrap_or(Path::new("."));
        let variables = environment::relevant(variables);
        let overrides = environment::overrides(&variables)?;
        let source = TomlSource::new(&name, text, CODES, &overrides);
        let parsed = source.parse()?;
        let mut root = Section::new(&source, "the node file", Some(parsed.get_ref()), 0);
        let config = read(&mut root, file, dir, &source)?;
        root.finish()?;
        source.finish()?;
        Ok(config)
    }
}

fn read(
    root: &mut Section<'_, '_>,
    file: &Path,
    dir: &Path,
    source: &TomlSource<'_>,
) -> Result<NodeConfig, OperatorError> {
    let mut section = |key: &'static str| {
        let empty = || Section::new(source, format!("[{key}]"), None, 0);
        root.section(key).map(|found| found.unwrap_or_else(empty))
    };
    let mut node = section("node")?;
    let id = node.number("id", 1..=NODE_ID_MAX)?.map(|id| id.value);
    let id = id.ok_or_else(|| {
        OperatorError::new(code::NODE_FILE_VALUE, "[node] is missing `id`", "add id = 1").at(node.location())
    })?;
    let data = dir.join(node.text("data")?.map_or_else(|| "data".to_owned(), |data| data.value));
    let witness = node.flag("witness")?.unwrap_or(false);
    let zone = read_zone(&mut node)?;
    let moved = read_moved(&mut node)?;
    let name_servers = read_name_servers(&mut node)?;
    let tts_command = read_tts_command(&mut node)?;
    let hook = section("address_hook")?;
    let routing = routing::read(&mut node, hook, dir)?;
    node.finish()?;
    let mut listen = section("listen")?;
    let admin = section("admin")?;
    let mut limits = section("limits")?;
    let mut log = section("log")?;
    let mut mail = section("mail")?;
    let mut tls = section("tls")?;
    let mut archive = section("archive")?;
    let mut backup = section("backup")?;
    let mut proxy = section("proxy")?;
    let oidc = section("oidc")?;
    let reporting = section("reporting")?;
    let config = NodeConfig {
        file: file.to_owned(),
        id,
        data,
        witness,
        zone,
        moved,
        name_servers,
        tts_command,
        routing,
        listen: read_listen(&mut listen)?,
        admin: read_admin(admin, dir)?,
        limits: read_limits(&mut limits)?,
        log: read_log(&mut log, dir)?,
        mail: read_mail(&mut mail, dir)?,
        tls: read_tls(&mut tls, dir)?,
        archive: archive::read(&mut archive, dir)?,
        backup: archive::read_backup(&mut backup, dir)?,
        proxy: outbound::read_proxy(&mut proxy, dir)?,
        oidc: oidc::read(oidc, dir)?,
        postgres: reporting::read(reporting, dir)?,
    };
    listen.finish()?;
    limits.finish()?;
    log.finish()?;
    mail.finish()?;
    tls.finish()?;
    archive.finish()?;
    backup.finish()?;
    proxy.finish()?;
    Ok(config)
}

fn read_admin(mut section: Section<'_, '_>, dir: &Path) -> Result<Option<AdminAccess>, OperatorError> {
    let (is_restricted, file) =
        (section.flag("restricted")?.unwrap_or(false), outbound::text(&mut section, "ca_file")?);
    section.finish()?;
    if let Some(file) = file.as_ref().filter(|_| !is_restricted) {
        return Err(outbound::invalid(file, "`ca_file` has no effect without `restricted`", "add restricted = true"));
    }
    let authorities = file.map(|file| outbound::read_ca_file(&file, dir)).transpose()?.unwrap_or_default();
    Ok(is_restricted.then_some(AdminAccess { authorities }))
}

fn read_zone(node: &mut Section<'_, '_>) -> Result<Option<String>, OperatorError> {
    match node.text("zone")?.filter(|name| !name.value.is_empty()) {
        Some(name) if !zone::is_valid_name(&name.value) => {
            let what = format!("invalid zone {:?}", name.value);
            Err(OperatorError::new(code::NODE_FILE_VALUE, what, zone::NAME_RULE).at(name.location))
        }
        name => Ok(name.map(|name| name.value)),
    }
}

fn read_moved(section: &mut Section<'_, '_>) -> Result<BTreeMap<IpAddr, IpAddr>, OperatorError> {
    let texts = section.texts("moved")?.unwrap_or_default();
    let pairs = texts.iter().map(|text| {
        parse_address_move(&text.value).ok_or_else(|| {
            let what = format!("invalid entry \"{}\" in `moved`", text.value);
            let next = "use OLD=NEW, such as \"192.0.2.12=198.51.100.12\"";
            OperatorError::new(code::NODE_FILE_VALUE, what, next).at(text.location.clone())
        })
    });
    pairs.collect()
}

/// Parses a node address change written as `OLD=NEW`.
pub fn parse_address_move(text: &str) -> Option<(IpAddr, IpAddr)> {
    let (old, new) = text.split_once('=')?;
    Some((old.trim().parse().ok()?, new.trim().parse().ok()?))
}

fn read_name_servers(section: &mut Section<'_, '_>) -> Result<Vec<SocketAddr>, OperatorError> {
    let texts = section.texts("name_servers")?.unwrap_or_default();
    if let Some(text) = texts.get(limits::NAME_SERVERS_MAX) {
        let next = format!("list at most {}", limits::NAME_SERVERS_MAX);
        let error = OperatorError::new(code::NODE_FILE_VALUE, "too many DNS servers", next);
        return Err(error.at(text.location.clone()));
    }
    let servers = texts.iter().map(|text| {
        // A bare address implies the default port.
        let address = text.value.parse::<IpAddr>();
        match address {
            Ok(address) => Ok(SocketAddr::new(address, 53)),
            Err(_) => parse_value(text, "a DNS server address such as \"192.0.2.53\""),
        }
    });
    servers.collect()
}

fn read_tts_command(section: &mut Section<'_, '_>) -> Result<String, OperatorError> {
    match section.text("voice")? {
        None => Ok(DEFAULT_TTS_COMMAND.to_owned()),
        Some(command) if command.value.trim().is_empty() => {
            let next = format!("use \"{DEFAULT_TTS_COMMAND}\", or remove the line");
            let error = OperatorError::new(code::NODE_FILE_VALUE, "`voice` is empty", next);
            Err(error.at(command.location))
        }
        Some(command) => Ok(command.value),
    }
}

fn read_listen(section: &mut Section<'_, '_>) -> Result<ListenConfig, OperatorError> {
    let address = section.required("address")?;
    let mut port = |key: &'static str, default: u16| -> Result<u16, OperatorError> {
        // Only a listener that is off by default can be turned off.
        let port = section.number(key, u64::from(default.min(1))..=u64::from(u16::MAX))?;
        Ok(port.and_then(|port| u16::try_from(port.value).ok()).unwrap_or(default))
    };
    let ip: IpAddr = parse_value(&address, "an IP address such as \"192.0.2.1\"")?;
    if ip.is_unspecified() || ip.is_multicast() {
        let what = format!("\"{ip}\" is not an address that other nodes can reach");
        let next = "use this host's IP address, such as \"192.0.2.1\"";
        return Err(OperatorError::new(code::NODE_FILE_VALUE, what, next).at(address.location));
    }
    Ok(ListenConfig {
        address: ip,
        sip_udp: port("sip_udp", 5060)?,
        sip_tcp: port("sip_tcp", 5060)?,
        sip_tls: port("sip_tls", 5061)?,
        ws: port("ws", 5080)?,
        wss: port("wss", 5443)?,
        api: port("api", 8080)?,
        cluster: port("cluster", 7400)?,
        provisioning: port("provisioning", 8088)?,
        ami: port("ami", 0)?,
        ami_tls: port("ami_tls", 0)?,
        csta: port("csta", 0)?,
        csta_tls: port("csta_tls", 0)?,
        ws_open: section.flag("ws_open")?.unwrap_or(false),
        rtp_in_kernel: section.flag("rtp_in_kernel")?.unwrap_or(true),
        rtp: section.text("rtp")?.map_or(Ok(20_000..=29_999), |rtp| port_range(&rtp))?,
    })
}

fn port_range(text: &Located<String>) -> Result<RangeInclusive<u16>, OperatorError> {
    let range = text.value.split_once('-').and_then(|(first, last)| {
        let (first, last) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
        (first >= 1_024u16 && first < last).then_some(first..=last)
    });
    range.ok_or_else(|| {
        let what = format!("invalid `rtp` port range \"{}\"", text.value);
        let next = "use FIRST-LAST with ports above 1023, such as \"20000-29999\"";
        OperatorError::new(code::NODE_FILE_VALUE, what, next).at(text.location.clone())
    })
}

fn read_limits(section: &mut Section<'_, '_>) -> Result<LimitsConfig, OperatorError> {
    let per_source_rps = section.number("per_source_rps", 1..=1_000_000)?;
    let trusted = section.texts("trusted_sources")?.unwrap_or_default();
    let expected = "a network such as \"192.0.2.0/24\"";
    Ok(LimitsConfig {
        per_source_rps: per_source_rps.and_then(|rate| u32::try_from(rate.value).ok()).unwrap_or(200),
        trusted_sources: trusted.iter().map(|text| parse_value(text, expected)).collect::<Result<_, _>>()?,
    })
}

fn read_hep(section: &mut Section<'_, '_>) -> Result<Option<String>, OperatorError> {
    let Some(text) = section.text("hep")?.filter(|text| !text.value.is_empty()) else {
        return Ok(None);
    };
    let uri = strowger_sip::message::Uri::parse(&format!("sip:{}", text.value));
    let Some(uri) = uri.filter(|uri| uri.port != Some(0) && !text.value.contains(['@', ';', '?'])) else {
        let what = format!("invalid HEP collector \"{}\"", text.value);
        let next = "use HOST or HOST:PORT, such as \"homer.example:9060\"";
        return Err(OperatorError::new(code::NODE_FILE_VALUE, what, next).at(text.location));
    };
    Ok(Some(format!("{}:{}", uri.host, uri.port.unwrap_or(9_060))))
}

fn read_log(section: &mut Section<'_, '_>, dir: &Path) -> Result<LogConfig, OperatorError> {
    let file = section.text("file")?.filter(|file| !file.value.is_empty());
    let level = match section.text("level")? {
        None => LogLevel::Info,
        Some(text) => {
            let known = LogLevel::NAMES.iter().find(|(name, _)| *name == text.value);
            known.map(|(_, level)| *level).ok_or_else(|| {
                let what = format!("invalid log `level` \"{}\"", text.value);
                let next = "use error, warn, info, debug or trace";
                OperatorError::new(code::NODE_FILE_VALUE, what, next).at(text.location)
            })?
        }
    };
    let size_mb = section.number("size_mb", 1..=limits::LOG_MB_MAX)?;
    let keep = section.number("keep", 0..=limits::ROTATED_LOGS_MAX)?;
    Ok(LogConfig {
        file: file.map(|file| dir.join(file.value)),
        level,
        size_mb: size_mb.map_or(limits::LOG_MB, |size| size.value),
        keep: keep.and_then(|keep| u32::try_from(keep.value).ok()).unwrap_or(limits::ROTATED_LOGS),
        ladder: section.flag("ladder")?.unwrap_or(true),
        hep: read_hep(section)?,
        full_numbers: section.flag("numbers")?.unwrap_or(false),
    })
}

fn read_mail(section: &mut Section<'_, '_>, dir: &Path) -> Result<Option<MailConfig>, OperatorError> {
    let mut optional = |key| outbound::text(section, key);
    let (server, from) = (optional("server")?, optional("from")?);
    let (user, file) = (optional("user")?, optional("password_file")?);
    let alarms_to = optional("alarms_to")?.map(|list| read_recipients(list, server.is_some())).transpose()?;
    let options = outbound::MailOptions::read(section)?;
    let Some(server) = server else {
        return Ok(None);
    };
    let reject = |what: String, next: &str, location: String| {
        Err(OperatorError::new(code::NODE_FILE_VALUE, what, next).at(location))
    };
    if !mail_server::is_server_url(&server.value) {
        let what = "`server` in [mail] is not a valid SMTP URL".to_owned();
        let next = "use a URL such as \"smtps://mail.example\"";
        return reject(what, next, server.location);
    }
    let Some(from) = from.filter(|from| mail_server::is_address(&from.value)) else {
        let next = "set an address such as from = \"pbx@example.com\"";
        return reject("[mail] requires a valid sender address".to_owned(), next, server.location);
    };
    let login = match (user, file) {
        (None, None) => None,
        (Some(user), Some(_)) if !mail_server::can_send_password(&server.value) => {
            let what = "the SMTP password would be sent unencrypted".to_owned();
            let next = "use a URL such as \"smtps://mail.example\" or \"smtp://mail.example?tls=required\"";
            return reject(what, next, user.location);
        }
        (Some(user), Some(file)) => match std::fs::read_to_string(dir.join(&file.value)) {
            Ok(password) => Some((user.value, password.trim_end().to_owned())),
            Err(error) => {
                let what = format!("cannot read `password_file`: {error}");
                return reject(what, "make it readable by the daemon's user", file.location);
            }
        },
        (Some(present), None) | (None, Some(present)) => {
            let what = "SMTP authentication requires `user` and `password_file`".to_owned();
            return reject(what, "set both or neither", present.location);
        }
    };
    let mail = MailConfig {
        server: server.value,
        from: from.value,
        login,
        alarms_to: alarms_to.unwrap_or_default(),
        ..MailConfig::default()
    };
    options.apply(mail, dir).map(Some)
}

fn read_recipients(list: Located<String>, has_server: bool) -> Result<Vec<String>, OperatorError> {
    let recipients: Vec<String> = list.value.split(',').map(|item| item.trim().to_owned()).collect();
    let (what, next) = match recipients.iter().find(|item| !mail_server::is_address(item)) {
        Some(invalid) => {
            (format!("invalid e-mail address \"{invalid}\" in `alarms_to`"), "separate addresses with commas")
        }
        None if !has_server => ("`alarms_to` needs a mail server".to_owned(), "set `server` and `from` in [mail]"),
        None => return Ok(recipients),
    };
    Err(OperatorError::new(code::NODE_FILE_VALUE, what, next).at(list.location))
}

fn read_tls(section: &mut Section<'_, '_>, dir: &Path) -> Result<Option<TlsFiles>, OperatorError> {
    let mut optional = |key| outbound::text(section, key);
    match (optional("certificate")?, optional("key")?) {
        (None, None) => Ok(None),
        // Unusable files only raise an alarm, because phones without TLS do not need them.
        (Some(certificate), Some(key)) => {
            Ok(Some(TlsFiles { certificate: dir.join(certificate.value), key: dir.join(key.value) }))
        }
        (Some(present), None) | (None, Some(present)) => {
            let what = "[tls] needs `certificate` and `key`";
            let error = OperatorError::new(code::NODE_FILE_VALUE, what, "set both or neither");
            Err(error.at(present.location))
        }
    }
}

fn parse_value<T: std::str::FromStr>(text: &Located<String>, expected: &str) -> Result<T, OperatorError> {
    text.value.parse().map_err(|_| {
        let what = format!("\"{}\" is not {expected}", text.value);
        OperatorError::new(code::NODE_FILE_VALUE, what, "correct the value").at(text.location.clone())
    })
}

#[cfg(test)]
mod tests;

/// The default TTS command.
pub const DEFAULT_TTS_COMMAND: &str = "espeak-ng -v {voice} -s 150 --stdin --stdout";

fn invalid(section: &str, location: &str, what: &str, next: &str) -> OperatorError {
    OperatorError::new(code::NODE_FILE_VALUE, format!("[{section}]: {what}"), next).at(location.to_owned())
}

fn read_file(section: &str, file: &Located<String>, dir: &Path) -> Result<String, OperatorError> {
    std::fs::read_to_string(dir.join(&file.value)).map_err(|reason| {
        let what = format!("cannot read {}: {reason}", file.value);
        let next = "make it readable by the daemon's user";
        invalid(section, &file.location, &what, next)
    })
}

fn parse_roots(
    section: &str,
    file: &Located<String>,
    pem: &str,
) -> Result<Vec<CertificateDer<'static>>, OperatorError> {
    let roots = parse_ca_certificates(pem).ok();
    roots.filter(|roots| !roots.is_empty()).ok_or_else(|| {
        let what = "`ca_file` has no certificate";
        invalid(section, &file.location, what, "specify a PEM file")
    })
}
