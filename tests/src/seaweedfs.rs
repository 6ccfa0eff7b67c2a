//! An S3-compatible store on loopback. `packaging/setup.sh s3` installs it.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};
use serde_json::json;

use crate::api::Api;
use crate::binaries;
use crate::poll::{DEADLINE, eventually};

const HOST: &str = "127.0.0.86";
const SECRET: &str = "s3/secret+key";

/// A running server with the bucket `calls`.
pub struct SeaweedFs {
    server: Child,
    /// Its gRPC sockets have fixed paths in `/tmp`, so only one may run, even across network namespaces.
    _lock: File,
}

impl SeaweedFs {
    /// Returns the path of the program. Call it before the test enters its own network namespace.
    pub fn install() -> String {
        let (code, path, error) =
            binaries::run(Command::new(binaries::repository().join("packaging/setup.sh")).arg("s3"));
        assert_eq!(code, 0, "{error}");
        path.trim().to_owned()
    }

    /// The environment that makes a node archive to this store.
    pub fn environment(dir: &Path) -> Vec<(String, String)> {
        let secret = dir.join("s3.secret");
        std::fs::write(&secret, SECRET).expect("writable directory");
        let keys = [
            ("ENDPOINT", format!("http://{HOST}:8333")),
            ("BUCKET", "calls".to_owned()),
            ("ACCESS_KEY", "pbx".to_owned()),
            ("SECRET_KEY_FILE", secret.display().to_string()),
        ];
        keys.map(|(key, value)| (format!("STROWGER__ARCHIVE__{key}"), value)).into()
    }

    /// Starts it with its data in `dir`. It requires signed requests.
    pub fn start(program: &str, dir: &Path) -> Self {
        let identity = json!({"name": "pbx", "actions": ["Read", "Write", "List"], "credentials": [{"accessKey": "pbx", "secretKey": SECRET}]});
        let admin = json!({"name": "admin", "actions": ["Admin"], "credentials": [{"accessKey": "admin", "secretKey": SECRET}]});
        std::fs::write(dir.join("s3.json"), json!({ "identities": [identity, admin] }).to_string())
            .expect("writable directory");
        let mut server = Command::new(program);
        server.current_dir(dir).args(["-logdir=.", "server", "-ip", HOST, "-dir=.", "-s3", "-s3.config=s3.json"]);
        server.args([
            "-master.telemetry=false",
            "-master.electionTimeout=1s",
            "-volume.max=32",
            "-volume.minFreeSpace=0",
        ]);
        server.args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]);
        let lock = File::open(program).expect("it is installed");
        lock.lock().expect("file locks work");
        let store = Self {
            _lock: lock,
            server: server.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it is installed"),
        };
        eventually(DEADLINE, "the bucket exists", || {
            let agent = ureq::Agent::config_builder().proxy(None).build().new_agent();
            agent.put(format!("http://{HOST}:8888/buckets/calls/marker")).send("x").ok()
        });
        store
    }

    /// Turns on versioning and Object Lock.
    pub fn enable_object_lock(&self) {
        put("", "versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
        put(
            "",
            "object-lock",
            "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
        );
    }

    /// Writes another version of an object.
    pub fn overwrite(&self, name: &str) {
        put(name, "", "another version");
    }

    /// Sets the legal hold of an object's latest version to `ON` or `OFF`.
    pub fn set_legal_hold(&self, name: &str, status: &str) {
        put(name, "legal-hold", &format!("<LegalHold><Status>{status}</Status></LegalHold>"));
    }

    /// Counts an object's versions and delete markers.
    pub fn versions(&self, name: &str) -> usize {
        let (bucket, credentials, agent) = admin();
        let mut action = bucket.get_object(Some(&credentials), "");
        action.query_mut().insert("versions", "");
        let mut response = agent.get(action.sign(DEADLINE).as_str()).call().expect("a listing");
        let listing = response.body_mut().read_to_string().expect("XML");
        listing.matches(&format!("<Key>{name}<")).count()
    }

    /// An object, read from the filer, bypassing the S3 gateway.
    pub fn object(&self, name: &str) -> Option<Vec<u8>> {
        filer().download(&format!("/buckets/calls/{name}")).ok().filter(|bytes| !bytes.is_empty())
    }
}

fn admin() -> (Bucket, Credentials, ureq::Agent) {
    let endpoint = format!("http://{HOST}:8333").parse().expect("a URL");
    let bucket = Bucket::new(endpoint, UrlStyle::Path, "calls", "us-east-1").expect("a bucket");
    (bucket, Credentials::new("admin", SECRET), ureq::Agent::config_builder().proxy(None).build().new_agent())
}

/// Retries, because the S3 gateway starts after the filer.
fn put(name: &str, subresource: &str, body: &str) {
    let (bucket, credentials, agent) = admin();
    let mut action = bucket.put_object(Some(&credentials), name);
    if !subresource.is_empty() {
        action.query_mut().insert(subresource, "");
    }
    eventually(DEADLINE, &format!("PUT {name}?{subresource}"), || {
        agent.put(action.sign(DEADLINE).as_str()).send(body).ok()
    });
}

fn filer() -> Api {
    Api::new(&format!("http://{HOST}:8888"), "")
}

impl Drop for SeaweedFs {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.server.kill().and_then(|()| self.server.wait());
        // Remove the socket files, because a server run by another user could not replace them.
        for name in ["filer-grpc-18888", "master-grpc-19333", "s3-grpc-18333", "volume-grpc-18080"] {
            let _ = std::fs::remove_file(format!("/tmp/seaweedfs-{name}.sock"));
        }
    }
}
