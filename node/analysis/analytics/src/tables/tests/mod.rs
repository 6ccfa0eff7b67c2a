//! Tests of the reporting tables, using scenarios that run on the real state machine. Expected values are derived from
//! the scenario or read from the statistics, never from SQL.

mod contact_reports;
mod crm_reports;
mod projection;
mod reference;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use jiff::tz::TimeZone;
use strowger_kit::world::{START_MS, World, tenant};
use strowger_model::call::Cause;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Action, Command, CrmChange, Observation, Reply};
use strowger_model::crm::formula::Formula;
use strowger_model::crm::{FieldSpec, FieldType, KindSpec, Profile, RecordContent};
use strowger_model::ids::{BlobId, CallId};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, NumberSpec, Prompt, Script, SegmentSpec, Site, Target,
};
use strowger_model::time::TimeMs;

use crate::query::{Job, execute_on};
use crate::sqlite::backfill;

const ZONE: &str = "Asia/Shanghai";
const AUDIO: BlobId = BlobId([30; 32]);
const ANN: &str = "+8613800000001";
const BEN: &str = "+8613800000002";
const UNKNOWN_CALLER: &str = "+8613800000009";

/// Hours after the local start of 2026-09-22. Reports cover that day and the next.
fn hour(hours: u64) -> TimeMs {
    TimeMs(START_MS + 6_400_000 + hours * 3_600_000)
}

fn doc_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs").join(name)
}

/// Parses `name=value` pairs.
fn fields(pairs: &str) -> BTreeMap<String, String> {
    let pairs = pairs.split(' ').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn text_fields(names: &str) -> Vec<FieldSpec> {
    names.split(' ').map(|name| FieldSpec::new(name, name, FieldType::Text)).collect()
}

fn site() -> Site {
    let collect = |into: &str| {
        FlowStep::Collect(CollectSpec {
            accept: Vec::new(),
            prompt: Prompt { audio: AUDIO, ..Prompt::default() },
            digits: DigitRule::Any { min: 1, max: 2, into: into.to_owned() },
            wait_ms: 5_000,
            tries: 1,
            otherwise: IvrTarget::HangUp,
        })
    };
    let mut site = Site { timezone: ZONE.to_owned(), ..strowger_kit::site::site() };
    site.flows
        .insert("rate".into(), FlowSpec::new(vec![collect("score"), collect("nps"), FlowStep::Go(IvrTarget::HangUp)]));
    site.numbers.insert("4011".to_owned(), NumberSpec::new(Target::Script(Script::Flow("rate".into()))));
    for queue in site.queues.values_mut() {
        (queue.survey, queue.sl_ms, queue.short_abandon_ms) = (Some("rate".into()), 20_000, 5_000);
    }
    site.desktop.outcomes = ["order", "question", "repair/leak", "repair/noise"].map(str::to_owned).into();
    site.records.customer_fields = text_fields("region city");
    for (kind, names) in
        [("dealer", "name commission_percent"), ("station", "name"), ("repair", "date station cost under_warranty")]
    {
        site.records.kinds.insert(kind.into(), KindSpec { title: kind.to_owned(), fields: text_fields(names) });
    }
    site.segmentation.segments.push(SegmentSpec {
        name: "north".to_owned(),
        title: String::new(),
        when: Some(Formula::parse("region == \"north\"").expect("a formula")),
        top_percent: None,
        by: String::new(),
        tier: None,
        offer: String::new(),
        agent_script: None,
    });
    site
}

/// A centre with the customers `ann` in the north and `ben` in the south.
struct Centre(World);

impl Centre {
    fn new(site: Site) -> Self {
        let mut centre = Self(World::with_site(site));
        centre.skip_to(0);
        centre.add_customer("ann", ANN, "region=north city=哈尔滨");
        centre.add_customer("ben", BEN, "region=south");
        centre
    }

    fn skip_to(&mut self, hours: u64) {
        self.0.now = hour(hours).0;
        self.0.propose(Command::Tick);
        for extension in ["1001", "1002", "1004"] {
            self.0.register(extension, "desk", 3_600);
        }
    }

    #[track_caller]
    fn commit(&mut self, command: Command) -> Reply {
        let reply = self.0.propose(command);
        assert!(!matches!(reply, Reply::Refused(_)), "{reply:?}");
        self.0.run();
        reply
    }

    #[track_caller]
    fn act(&mut self, action: Action) {
        self.commit(Command::Act { id: String::new(), tenant: tenant(), action });
    }

    #[track_caller]
    fn crm(&mut self, change: CrmChange) -> Reply {
        self.commit(Command::Crm { id: String::new(), tenant: tenant(), change })
    }

    fn add_customer(&mut self, id: &str, number: &str, pairs: &str) {
        let profile = Profile {
            id: id.into(),
            name: id.to_uppercase(),
            tier: None,
            tags: [].into(),
            fields: fields(pairs),
            numbers: number.parse().into_iter().collect(),
            owner: None,
            client: None,
        };
        self.crm(CrmChange::Put { profile, expected: Some(0) });
    }

    fn add_record(&mut self, kind: &str, pairs: &str) {
        let mut fields = fields(pairs);
        let content = RecordContent {
            kind: kind.into(),
            id: fields.remove("id").unwrap_or_default().into(),
            customer: fields.remove("customer").map(Into::into),
            client: None,
            fields,
        };
        self.crm(CrmChange::PutRecord { content, expected: None });
    }

    /// An agent signs in for one call, which takes six minutes. `pairs` are survey answers and call data.
    fn handle_call(&mut self, agent: &str, from: &str, outcome: &str, pairs: &str) -> CallId {
        let mut data = fields(pairs);
        let answers = [data.remove("score"), data.remove("nps")];
        self.0.sign_in(agent);
        let call = self.0.call(from, "4008");
        self.0.agent_answers(call);
        self.0.advance(350_000);
        self.act(Action::SetData { call, data });
        self.0.end_leg(call, self.0.far_leg(call), Cause::NORMAL);
        for digits in answers.into_iter().flatten() {
            let (leg, prompt) = (self.0.caller_leg(call), self.0.row(call).ivr().expect("the survey").run.prompt);
            self.0.observe(call, vec![Observation::MenuAnswered { leg, prompt, answer: IvrInput::Digits(digits) }]);
            self.0.run();
        }
        if self.0.is_live(call) {
            self.0.caller_hangs_up(call);
        }
        self.0.advance(10_000);
        self.act(Action::Outcome { call, agent: Some(agent.into()), outcome: outcome.to_owned(), note: None });
        self.sign_out(agent);
        call
    }

    fn sign_out(&mut self, agent: &str) {
        self.act(Action::SignOut { agent: agent.into() });
    }

    fn abandon(&mut self, to: &str, after_ms: u64, audio: &Audio) -> CallId {
        let call = self.0.call(UNKNOWN_CALLER, to);
        self.0.advance(after_ms);
        let leg = self.0.caller_leg(call);
        let prompt = self.0.row(call).prompt_at_hangup(leg, audio).expect("a queue or IVR");
        self.0.observe(call, vec![Observation::HungUpDuring { leg, prompt }]);
        self.0.caller_hangs_up(call);
        call
    }

    /// The result's rows, with `|` between the values.
    fn query(&self, sql: &str) -> Vec<String> {
        let site = self.0.state(|state| state.site(&tenant()).cloned()).expect("the site");
        let db = backfill(&self.0.replica.rows, &site).expect("backfilled database");
        let zone = TimeZone::get(ZONE).expect("a zone");
        let job = Job::new("", sql).with_period((hour(0), hour(48)), TimeMs(self.0.now), &zone);
        let cell = |value: &serde_json::Value| match (value.as_f64(), value.as_str()) {
            (Some(number), _) => number.to_string(),
            (_, text) => text.unwrap_or_default().to_owned(),
        };
        let rows = execute_on(db, &job).expect(sql).rows;
        rows.iter().map(|row| row.iter().map(cell).collect::<Vec<_>>().join("|")).collect()
    }

    fn report(&self, name: &str) -> Vec<String> {
        let text = std::fs::read_to_string(doc_path("reports.toml")).expect("the reports");
        let file: toml::Table = text.parse().expect("TOML");
        let mut reports = file["saved_report"].as_array().expect("an array").iter();
        let report = reports.find(|report| report["name"].as_str() == Some(name)).expect(name);
        self.query(report["sql"].as_str().expect("SQL"))
    }
}
