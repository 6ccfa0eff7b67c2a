//! Client administration, quotas, costs and site templates, through the CLI and SIP.

use strowger_tests::binaries::run;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::Sipp;

/// The CLI with one token, run in the site's directory against node 1.
struct Cli<'c> {
    cluster: &'c Cluster,
    token: String,
}

impl<'c> Cli<'c> {
    fn admin(cluster: &'c Cluster) -> Self {
        Self { cluster, token: cluster.token().to_owned() }
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.cluster.site_dir().join(name), text).expect("a temporary directory");
    }

    fn run(&self, line: &str) -> (i32, String, String) {
        self.write("cli.token", &self.token);
        run(self
            .cluster
            .client()
            .current_dir(self.cluster.site_dir())
            .env("STROWGER_API", self.cluster.api(1).base())
            .env("STROWGER_TOKEN_FILE", "cli.token")
            .args(shlex::split(line).expect("a command line")))
    }

    fn ok(&self, line: &str) -> String {
        let (code, out, err) = self.run(line);
        assert_eq!(code, 0, "{line}: {out}{err}");
        out
    }

    fn wait_for_output(&self, line: &str, text: &str) {
        eventually(DEADLINE, &format!("`{line}` shows {text}"), || self.ok(line).contains(text).then_some(()));
    }

    fn assert_forbidden(&self, line: &str) {
        let (_, out, err) = self.run(line);
        assert!(err.contains("SW0650"), "{line}: {out}{err}");
    }

    fn with_token(&self, flags: &str) -> Self {
        Self { cluster: self.cluster, token: self.ok(&format!("token create {flags}")).trim().to_owned() }
    }
}

#[test]
fn clients_are_administered_limited_and_billed_separately() {
    let cluster = Cluster::single("clients.toml");
    let provider = Cli::admin(&cluster);
    let acme = provider.with_token("--role admin --client acme");
    check_configuration(&provider, &acme);
    check_logins(&provider, &acme);
    check_calls_and_costs(&provider, &acme);

    let zeta = cluster.api(1).with_token(&provider.with_token("--role reader --client zeta").token);
    let first_throttled = (0..1_000).position(|_| zeta.get("/v1/queues").expect("a response").status == 429);
    assert!(first_throttled >= Some(60), "{first_throttled:?}");
    acme.ok("queue list");
}

fn check_configuration(provider: &Cli<'_>, acme: &Cli<'_>) {
    for (cli, client) in [(provider, "zeta"), (acme, "acme")] {
        cli.write("faq.csv", &format!("question,answer\n保修多久,{client} warranty\n"));
        cli.ok(&format!("site add faq {client} file=faq.csv"));
    }
    provider.wait_for_output("faq list --client zeta", "zeta warranty");
    let agent = provider.with_token("--role agent --agent ann");
    for cli in [acme, &agent] {
        cli.wait_for_output("faq list 保修", "acme warranty");
        assert!(!cli.ok("faq list 保修").contains("zeta"));
    }
    acme.ok("site add outcome order");
    acme.ok(r#"site add script hello 'steps=[{id = "a", say = "Hello"}]'"#);
    acme.ok("site set queue.acme.script=hello");
    assert!(provider.run("site set queue.zeta.script=hello").2.contains("belongs to client acme"));
    acme.write("hook.secret", "secret");
    let webhook = "site add webhook shop url=https://acme.invalid events=call.ended secret_file=hook.secret --dry-run";
    acme.ok(webhook);
    acme.assert_forbidden(&format!("{webhook} inside=true"));
    acme.assert_forbidden("site add outcome other client=zeta");
    acme.assert_forbidden("site set client.acme.channels_in=99");
    provider.ok("site add outcome zeta:cancel");
    acme.assert_forbidden("site rollback");

    acme.write("dnc.csv", "phone\n+493012345678\n");
    acme.ok("dnc import dnc.csv");
    provider.wait_for_output("dnc list --client acme", "+493012345678");
    assert!(!provider.ok("dnc list").contains("+493012345678"));
    acme.ok("dnc remove +493012345678");
}

fn check_logins(provider: &Cli<'_>, acme: &Cli<'_>) {
    provider.ok("token revoke ann");
    let supervisor = acme.with_token("--role supervisor");
    assert!(supervisor.ok("user add ann --role agent").contains("/invite#"));
    supervisor.assert_forbidden("user add floater --role agent");
    supervisor.assert_forbidden("user add sue --role supervisor");
    acme.ok("user add sue --role supervisor");
    acme.with_token("--role admin").assert_forbidden("site show");
    let ann = acme.with_token("--role agent --agent ann");
    ann.ok("agent list");
    provider.ok("queue add-agent zeta ann --for 1h");
    eventually(DEADLINE, "the login is suspended", || ann.run("agent list").2.contains("suspended").then_some(()));
}

fn check_calls_and_costs(provider: &Cli<'_>, acme: &Cli<'_>) {
    let sipp = |scenario: &str, local: &str| Sipp::new(scenario, local.parse().expect("an address")).calls(1, 10);
    let caller =
        |local: &str| sipp("call", local).to(provider.cluster.service(0), "4008").rows(["+493055501;0".to_owned()]);
    let _agent = sipp("answer", "127.0.0.60:6060").start();
    provider.ok("agent pause floater");
    let first = caller("127.0.0.50:5070").start();
    acme.wait_for_output("alarm list", "SW0872");
    let second = caller("127.0.0.50:5072").run();
    assert!(second.errors.contains("SIP/2.0 486"), "{second:?}");
    provider.ok("agent ready floater");
    assert_eq!(first.wait().successful, 1);
    provider.wait_for_output("statement show acme", "150.05");
    assert!(!acme.ok("statement show acme").contains("rental"));
    let report = |query: &str| {
        provider.cluster.api(1).get(&format!("/v1/reports/html?period=7d{query}")).expect("a response").text
    };
    let (provider_report, client_report) = (report(""), report("&client=acme"));
    assert!(provider_report.contains("floater") && provider_report.contains(">0.04<"), "{provider_report}");
    assert!(!client_report.contains("floater") && client_report.contains("Signed in 0:00"), "{client_report}");
}

#[test]
fn every_template_applies_and_passes_its_flow_tests() {
    let cluster = Cluster::single("clients.toml");
    let cli = Cli::admin(&cluster);
    for template in [
        "support",
        "orders",
        "bookings",
        "billing",
        "collections",
        "surveys",
        "appliance-repair",
        "insurance-claim",
        "utility-outage",
        "bank",
        "tv-shopping",
        "city-hotline",
    ] {
        cli.ok(&format!("site new {template}.toml --template {template} --queue 客服"));
        cli.ok(&format!("site apply {template}.toml --yes"));
        cli.wait_for_output("site get script", template);
        cli.wait_for_output("ivr test welcome --keys 1", "客服");
    }
    // These extensions collide with the default parking numbers.
    cli.ok("site new front.toml --template office --extensions 700-720 --queue 客服");
    cli.ok("site apply front.toml --yes");
    cli.wait_for_output("site get park", "7008");
    cli.wait_for_output("ivr test welcome --keys 713", "713");
}
