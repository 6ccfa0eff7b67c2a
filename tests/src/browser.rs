//! Drives headless Chromium: opens pages, sends input and reads their content.
//!
//! `packaging/setup.sh browser` installs it. It is controlled over the DevTools protocol (JSON over a WebSocket).

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{OnceLock, mpsc};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio_tungstenite::tungstenite::stream::MaybeTlsStream;
use tokio_tungstenite::tungstenite::{self, Message, WebSocket};

use crate::binaries;
use crate::poll::{DEADLINE, eventually, poll_until};

/// Scrolls to an element and returns its centre, unless something covers it.
const LOCATE: &str = "(element) => {
    if (!element || document.readyState !== 'complete') return null;
    element.scrollIntoView({ block: 'nearest' });
    const { x, y, width, height } = element.getBoundingClientRect();
    const centre = [x + width / 2, y + height / 2];
    return element.contains(element.getRootNode().elementFromPoint(...centre)) ? centre : null;
}";
/// Swallows the next click if it misses the element, which happens when an update moves it after [`LOCATE`].
const GUARD_CLICK: &str = "(element) => {
    let hasMissed = false;
    const guard = (event) => {
        hasMissed = element?.isConnected === true && !event.composedPath().includes(element);
        if (!hasMissed) return;
        event.preventDefault();
        event.stopImmediatePropagation();
    };
    addEventListener('click', guard, { capture: true, once: true });
    window.finishClick = () => (removeEventListener('click', guard, true), hasMissed);
}";
const VIOLATIONS: &str = "axe.run().then(({ violations }) => violations
    .filter(({ impact }) => ['serious', 'critical'].includes(impact))
    .map(({ id, nodes }) => [id, nodes[0].html, nodes[0].failureSummary]))";

const MEDIA_FLAGS: [&str; 4] = [
    // A fake microphone that beeps, with permission granted to every page.
    "--use-fake-device-for-media-stream",
    "--use-fake-ui-for-media-stream",
    "--autoplay-policy=no-user-gesture-required",
    // The test cluster is only on loopback, which WebRTC ignores by default.
    "--allow-loopback-in-peer-connection",
];

/// An open page; the browser is killed on drop.
pub struct Browser {
    /// The process and its profile; `None` for additional tabs.
    process: Option<(Child, TempDir)>,
    /// The page's DevTools URL.
    url: String,
    socket: WebSocket<MaybeTlsStream<TcpStream>>,
    last_id: u64,
}

/// Installs the browser if it is missing, and returns its path. Reports a skip and returns `None` if it is unavailable.
pub fn install() -> Option<PathBuf> {
    let mut setup = Command::new(binaries::repository().join("packaging/setup.sh"));
    let installed = setup.arg("browser").stderr(Stdio::inherit()).output();
    let installed = installed.expect("setup.sh runs");
    if !installed.status.success() {
        crate::prerequisite::missing("Chromium");
        return None;
    }
    let program = String::from_utf8_lossy(&installed.stdout);
    Some(PathBuf::from(program.trim()))
}

/// Returns the source of axe-core, installing it if necessary. The first call must be made before the test enters its
/// network namespace.
pub fn axe_source() -> &'static str {
    static SOURCE: OnceLock<String> = OnceLock::new();
    SOURCE.get_or_init(|| {
        let mut setup = Command::new(binaries::repository().join("packaging/setup.sh"));
        let (code, path, error) = binaries::run(setup.arg("axe"));
        assert_eq!(code, 0, "{error}");
        std::fs::read_to_string(path.trim()).expect("axe-core is installed")
    })
}

/// JavaScript for the first match of a CSS selector, in which ` >>> ` enters a shadow root.
pub fn element(selector: &str) -> String {
    let steps = selector.split(" >>> ").map(|step| format!("querySelector({})", json!(step)));
    format!("document.{}", steps.collect::<Vec<_>>().join("?.shadowRoot."))
}

/// Serves `html` at every path of a loopback address. Returns the request lines.
pub fn serve_page(address: &str, html: &str) -> mpsc::Receiver<String> {
    let listener = TcpListener::bind(address).expect("a free port");
    let response = format!("HTTP/1.0 200 OK\r\nContent-Type: text/html; charset=utf-8\r\n\r\n{html}");
    let (sender, requests) = mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let (sender, response) = (sender.clone(), response.clone());
            // Use a thread per connection, because browsers open speculative connections that never send a request.
            std::thread::spawn(move || {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                if let Some(request) = head.first() {
                    let _ = sender.send(request.clone());
                    let _ = stream.write_all(response.as_bytes());
                }
            });
        }
    });
    requests
}

impl Browser {
    /// Starts the binary from [`install`] with a window of this width and height.
    pub fn start(program: &Path, size: (u32, u32)) -> Self {
        Self::start_with(program, size, &MEDIA_FLAGS)
    }

    /// As [`Self::start`], with these flags instead of those for WebRTC on loopback.
    pub fn start_with(program: &Path, size: (u32, u32), flags: &[&str]) -> Self {
        // Chromium occasionally never opens its first page on a loaded machine.
        Self::launch(program, size, flags)
            .or_else(|_| Self::launch(program, size, flags))
            .unwrap_or_else(|log| panic!("no page: {log}"))
    }

    /// Fails with the browser's log.
    fn launch(program: &Path, (width, height): (u32, u32), flags: &[&str]) -> Result<Self, String> {
        let profile = tempfile::tempdir().expect("temporary directory");
        // Enable "Block third-party cookies".
        let settings = profile.path().join("Default");
        std::fs::create_dir(&settings).expect("a writable profile");
        std::fs::write(settings.join("Preferences"), r#"{"profile": {"cookie_controls_mode": 1}}"#)
            .expect("a writable profile");
        let log = profile.path().join("stderr");
        let mut child = Command::new(program)
            .args(["--headless=new", "--no-sandbox", "--disable-gpu"])
            .args(["--disable-dev-shm-usage", "--no-first-run"])
            .args(["--disable-popup-blocking"])
            .args(["--lang=en", "--remote-debugging-port=0"])
            .args(flags)
            // Each test cluster has its own CA.
            .args(["--ignore-certificate-errors"])
            .arg(format!("--window-size={width},{height}"))
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .arg("about:blank")
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(&log).expect("a writable profile"))
            .spawn()
            .expect("installed by packaging/setup.sh");
        let port = profile.path().join("DevToolsActivePort");
        let page = poll_until(DEADLINE / 2, || {
            let text = std::fs::read_to_string(&port).ok()?;
            let url = format!("http://127.0.0.1:{}/json/list", text.lines().next()?);
            let text = ureq::get(&url).call().ok()?.body_mut().read_to_string();
            let pages: Value = serde_json::from_str(&text.ok()?).ok()?;
            let pages = pages.as_array()?.iter();
            let mut pages = pages.filter(|page| page["type"] == "page");
            Some(pages.next()?["webSocketDebuggerUrl"].as_str()?.to_owned())
        });
        let Some(page) = page else {
            let _ = child.kill().and_then(|()| child.wait());
            return Err(std::fs::read_to_string(log).unwrap_or_default());
        };
        Ok(Self::attach(page, Some((child, profile))))
    }

    fn attach(url: String, process: Option<(Child, TempDir)>) -> Self {
        let (socket, _) = tungstenite::connect(url.as_str()).expect("DevTools connection");
        Self { process, url, socket, last_id: 0 }
    }

    /// Opens another tab of the same profile, in a new window.
    #[must_use]
    pub fn new_tab(&mut self) -> Self {
        let target = self.send_command("Target.createTarget", &json!({"url": "about:blank", "newWindow": true}));
        let id = target["targetId"].as_str().expect("a new tab");
        let (base, _) = self.url.rsplit_once('/').expect("a URL with a path");
        Self::attach(format!("{base}/{id}"), None)
    }

    /// Waits for a popup or cross-site frame whose URL contains `part`.
    #[must_use]
    pub fn target(&mut self, part: &str) -> Self {
        let id = eventually(DEADLINE, part, || {
            let targets = self.send_command("Target.getTargets", &json!({}));
            let mut targets = targets["targetInfos"].as_array()?.iter();
            let found = targets.find(|target| target["url"].as_str().is_some_and(|url| url.contains(part)))?;
            Some(found["targetId"].as_str()?.to_owned())
        });
        let (base, _) = self.url.rsplit_once('/').expect("a URL with a path");
        Self::attach(format!("{base}/{id}"), None)
    }

    /// Sends a DevTools command and returns its result.
    fn send_command(&mut self, method: &str, params: &Value) -> Value {
        self.last_id += 1;
        let text = json!({"id": self.last_id, "method": method, "params": params}).to_string();
        self.socket.send(Message::text(text)).expect("DevTools write");
        loop {
            let Message::Text(text) = self.socket.read().expect("DevTools read") else {
                continue;
            };
            let message: Value = serde_json::from_str(&text).expect("JSON");
            if message["method"] == "Page.javascriptDialogOpening" {
                let accept = json!({"id": 0, "method": "Page.handleJavaScriptDialog", "params": {"accept": true}});
                self.socket.send(Message::text(accept.to_string())).expect("DevTools write");
            }
            // Events have no id.
            if message["id"] == self.last_id {
                return message["result"].clone();
            }
        }
    }

    /// Navigates to a URL.
    pub fn open(&mut self, url: &str) {
        // Chromium aborts its requests when an interface changes, as in a new network namespace.
        eventually(DEADLINE, "the network is stable", || {
            let result = self.send_command("Page.navigate", &json!({"url": url}));
            let error = result["errorText"].as_str().unwrap_or_default();
            (!error.ends_with("_CHANGED")).then_some(())
        });
    }

    /// Reloads the page, and waits for the new document.
    pub fn reload(&mut self) {
        // Enable page events, so that `send_command` can see and accept a `beforeunload` prompt.
        self.send_command("Page.enable", &json!({}));
        self.eval("window.isStale = true; location.reload()");
        eventually(DEADLINE, "the page has reloaded", || (self.eval("!window.isStale") == true).then_some(()));
    }

    /// Navigates to a URL, bypassing the page's Content Security Policy.
    pub fn open_without_csp(&mut self, url: &str) {
        self.send_command("Page.enable", &json!({}));
        self.send_command("Page.setBypassCSP", &json!({"enabled": true}));
        self.open(url);
    }

    /// Evaluates a JavaScript expression in the page and returns its value.
    pub fn eval(&mut self, script: &str) -> Value {
        let params = json!({"expression": script, "returnByValue": true, "awaitPromise": true});
        self.send_command("Runtime.evaluate", &params)["result"]["value"].clone()
    }

    /// The page's visible text.
    pub fn text(&mut self) -> String {
        let text = self.eval("document.body?.innerText ?? ''");
        text.as_str().unwrap_or_default().to_owned()
    }

    /// Waits until the page contains `expected`, and returns its full text.
    pub fn wait_for_text(&mut self, timeout: Duration, expected: &str) -> String {
        let found = poll_until(timeout, || Some(self.text()).filter(|text| text.contains(expected)));
        found.unwrap_or_else(|| panic!("the page does not show \"{expected}\":\n{}", self.text()))
    }

    /// Waits until the first match of a CSS selector contains `expected`.
    #[track_caller]
    pub fn wait_for_text_in(&mut self, timeout: Duration, selector: &str, expected: &str) {
        let script = format!("{}?.innerText", element(selector));
        let found = poll_until(timeout, || self.eval(&script).as_str()?.contains(expected).then_some(()));
        assert!(found.is_some(), "{selector} does not show \"{expected}\":\n{}", self.text());
    }

    /// Clicks an element with the mouse, once it is visible and uncovered.
    pub fn click(&mut self, selector: &str) {
        let element = element(selector);
        let clicked = poll_until(DEADLINE, || {
            let point = Some(self.eval(&format!("({LOCATE})({element})"))).filter(Value::is_array)?;
            self.eval(&format!("({GUARD_CLICK})({element})"));
            for kind in ["mousePressed", "mouseReleased"] {
                let params = json!({"type": kind, "x": point[0], "y": point[1], "button": "left", "clickCount": 1});
                self.send_command("Input.dispatchMouseEvent", &params);
            }
            // The click may have loaded another document.
            (self.eval("window.finishClick?.()") != true).then_some(())
        });
        assert!(clicked.is_some(), "cannot click {selector}:\n{}", self.text());
    }

    /// Clicks a field and types into it.
    pub fn fill(&mut self, selector: &str, text: &str) {
        self.click(selector);
        self.type_text(text);
    }

    /// Waits until a dialog's field has the focus, which takes a frame. Selects its text, and returns it.
    pub fn select_dialog_field(&mut self) -> String {
        let script =
            "((field) => field && (field.select(), field.value))(document.querySelector('dialog input:focus'))";
        let text = poll_until(DEADLINE, || self.eval(script).as_str().map(str::to_owned));
        text.unwrap_or_else(|| panic!("no dialog field has the focus:\n{}", self.text()))
    }

    /// Fails on serious or critical axe-core violations. Saves `NAME.png` if `STROWGER_SCREENSHOTS` names a directory.
    pub fn assert_accessible(&mut self, name: &str) {
        if let Some(directory) = std::env::var_os("STROWGER_SCREENSHOTS") {
            let shot = self.send_command("Page.captureScreenshot", &json!({}));
            let png = BASE64_STANDARD.decode(shot["data"].as_str().expect("a screenshot"));
            let path = Path::new(&directory).join(format!("{name}.png"));
            std::fs::write(path, png.expect("Base64")).expect("the directory exists");
        }
        if self.eval("'axe' in window") != true {
            self.eval(axe_source());
        }
        assert_eq!(self.eval(VIOLATIONS), json!([]), "axe-core on {name}");
    }

    /// Presses a key: a character, `Escape` or `Enter`.
    pub fn press(&mut self, key: &str) {
        let is_character = key.chars().count() == 1;
        let text = is_character.then_some(key).or((key == "Enter").then_some("\r"));
        // The browser's built-in handling, such as closing a dialog, needs the virtual key code.
        let key_code = match key {
            "Escape" => 27,
            "Enter" => 13,
            _ => 0,
        };
        for kind in ["keyDown", "keyUp"] {
            let text = text.filter(|_| kind == "keyDown");
            let mut params = json!({"type": kind, "key": key, "windowsVirtualKeyCode": key_code});
            if let Some(text) = text {
                params["text"] = json!(text);
            }
            self.send_command("Input.dispatchKeyEvent", &params);
        }
    }

    /// Presses the key of each character, wherever the focus is. A newline is Enter.
    pub fn press_each(&mut self, text: &str) {
        for key in text.chars() {
            self.press(&key.to_string().replace('\n', "Enter"));
        }
    }

    /// Presses a key with Alt, and with Shift for a capital letter.
    pub fn shortcut(&mut self, key: &str) {
        self.press_with_modifiers(key, if key.chars().all(char::is_uppercase) { 9 } else { 1 });
    }

    /// Presses a key with Ctrl.
    pub fn press_with_control(&mut self, key: &str) {
        self.press_with_modifiers(key, 2);
    }

    fn press_with_modifiers(&mut self, key: &str, modifiers: u8) {
        for kind in ["keyDown", "keyUp"] {
            self.send_command("Input.dispatchKeyEvent", &json!({"type": kind, "key": key, "modifiers": modifiers}));
        }
    }

    /// Runs JavaScript now, and again before the scripts of each later document.
    pub fn eval_in_every_document(&mut self, script: &str) {
        self.send_command("Page.enable", &json!({}));
        self.send_command("Page.addScriptToEvaluateOnNewDocument", &json!({"source": script}));
        self.eval(script);
    }

    /// Disables echo cancellation, noise suppression and gain control, because the echo canceller may mistake the fake
    /// microphone's beep for an echo of the phone's tone.
    pub fn disable_audio_processing(&mut self) {
        self.eval_in_every_document(
            "{ const devices = navigator.mediaDevices, open = devices.getUserMedia.bind(devices);
               const audio = { echoCancellation: false, noiseSuppression: false, autoGainControl: false };
               devices.getUserMedia = () => open({ audio }) }",
        );
    }

    /// Delays each HTTP response.
    pub fn set_latency(&mut self, latency: Duration) {
        let conditions =
            json!({"offline": false, "latency": latency.as_millis(), "downloadThroughput": -1, "uploadThroughput": -1});
        self.send_command("Network.enable", &json!({}));
        self.send_command("Network.emulateNetworkConditions", &conditions);
    }

    /// Types text into the field that has the focus.
    pub fn type_text(&mut self, text: &str) {
        self.send_command("Input.insertText", &json!({"text": text}));
    }

    /// Chooses a language in the page's selector, and waits until it applies.
    pub fn select_language(&mut self, code: &str) {
        self.eval(&format!("language.value = '{code}'; language.dispatchEvent(new Event('change'))"));
        let applied = poll_until(DEADLINE, || (self.eval("document.documentElement.lang") == code).then_some(()));
        assert!(applied.is_some(), "the page is not in {code}:\n{}", self.text());
    }

    /// Emulates the system's `light` or `dark` mode.
    pub fn set_colour_scheme(&mut self, scheme: &str) {
        let features = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.send_command("Emulation.setEmulatedMedia", &features);
    }

    /// Resizes the viewport.
    pub fn resize(&mut self, (width, height): (u32, u32)) {
        let params = json!({"width": width, "height": height, "deviceScaleFactor": 1,
            "mobile": false});
        self.send_command("Emulation.setDeviceMetricsOverride", &params);
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        if let Some((child, _)) = &mut self.process {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
