//! An S3-compatible store on loopback. `packaging/setup.sh s3` installs it.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::json;

use crate::api::Api;
use crate::poll::eventually;
use crate::programs;

const HOST: &str = "127.0.0.86";
const SECRET: &str = "s3/secret+key";

/// A running server with the bucket `calls`.
pub struct SeaweedFs(Child);

impl SeaweedFs {
    /// Returns the path of the program. Call it before the test enters its own network namespace.
    pub fn install() -> String {
        let (code, path, error) = programs::run(
            Command::new(programs::repository().join("packaging/setup.sh")).arg("s3"),
        );
        assert_eq!(code, 0, "{error}");
        path.trim().to_owned()
    }

    /// The environment that makes a node archive to this store.
    pub fn environment(folder: &Path) -> Vec<(String, String)> {
        let secret = folder.join("s3.secret");
        std::fs::write(&secret, SECRET).expect("the folder is writable");
        let keys = [
            ("ENDPOINT", format!("http://{HOST}:8333")),
            ("BUCKET", "calls".to_owned()),
            ("ACCESS_KEY", "pbx".to_owned()),
            ("SECRET_KEY_FILE", secret.display().to_string()),
        ];
        keys.map(|(key, value)| (format!("STROWGER__ARCHIVE__{key}"), value))
            .into()
    }

    /// Starts it with its data in `folder`. It requires signed requests.
    pub fn start(program: &str, folder: &Path) -> Self {
        let identity = json!({"name": "pbx", "actions": ["Read", "Write", "List"], "credentials": [{"accessKey": "pbx", "secretKey": SECRET}]});
        std::fs::write(
            folder.join("s3.json"),
            json!({ "identities": [identity] }).to_string(),
        )
        .expect("the folder is writable");
        let mut server = Command::new(program);
        server.current_dir(folder).args([
            "-logdir=.",
            "server",
            "-ip",
            HOST,
            "-dir=.",
            "-s3",
            "-s3.config=s3.json",
        ]);
        server.args([
            "-master.telemetry=false",
            "-master.electionTimeout=1s",
            "-volume.max=32",
            "-volume.minFreeSpace=0",
        ]);
        server.args(["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]);
        let store = Self(
            server
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .expect("it is installed"),
        );
        eventually(Duration::from_secs(90), "the bucket exists", || {
            let agent = ureq::Agent::config_builder()
                .proxy(None)
                .build()
                .new_agent();
            agent
                .put(format!("http://{HOST}:8888/buckets/calls/marker"))
                .send("x")
                .ok()
        });
        store
    }

    /// An object, read past the S3 gateway.
    pub fn object(&self, name: &str) -> Option<Vec<u8>> {
        filer()
            .download(&format!("/buckets/calls/{name}"))
            .ok()
            .filter(|bytes| !bytes.is_empty())
    }
}

fn filer() -> Api {
    Api::new(&format!("http://{HOST}:8888"), "")
}

impl Drop for SeaweedFs {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
