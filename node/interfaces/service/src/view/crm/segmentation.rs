//! API views of customer segmentation: profiles, segments and computed values.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use strowger_api as api;
use strowger_model::crm::field::find_spec;
use strowger_model::crm::segmentation::{ProfileCounts, SegmentationRow, Thresholds};
use strowger_model::crm::{Customer, FieldSpec, FieldType};
use strowger_model::ids::ClientName;
use strowger_model::site::{SegmentSpec, Site};

/// A customer's computed profile. Segments and values that were removed from the site are omitted.
pub fn customer_profile(site: &Site, row: &Customer) -> api::ComputedProfile {
    let derived = &row.derived;
    let missing = derived.missing.iter().map(|name| key_field(site, name));
    let unconfirmed = derived
        .unconfirmed
        .iter()
        .map(|name| api::MissingField { value: Some(row.profile.field_text(name)), ..key_field(site, name) });
    let segments = site.segmentation.segments.iter();
    let segments = segments.filter(|segment| derived.segments.contains(&segment.name));
    let values = site.computed_values().into_iter().filter_map(|spec| {
        Some(api::ComputedValue {
            name: spec.name.clone(),
            title: spec.title.clone(),
            value: derived.values.get(&spec.name)?.display(),
        })
    });
    api::ComputedProfile {
        complete: derived.is_complete(),
        missing: missing.collect(),
        unconfirmed: unconfirmed.collect(),
        segments: segments
            .map(|segment| api::SegmentName { name: segment.name.clone(), title: segment.title.clone() })
            .collect(),
        values: values.collect(),
        tier: row.tier().map(str::to_owned),
        offer: offer(site, derived.offer_segment.as_deref()),
        answered: row.last_offer.as_ref().map(|offered| api::AnsweredOffer {
            segment: offered.segment.clone(),
            result: offered.result.as_str().to_owned(),
            at: offered.at.into(),
        }),
    }
}

/// The title of a customer field, or else its name.
fn title(site: &Site, name: &str) -> String {
    let title = find_spec(&site.records.customer_fields, name).map(|field| &field.title);
    let title = title.filter(|title| !title.is_empty());
    title.cloned().unwrap_or_else(|| name.to_owned())
}

fn key_field(site: &Site, name: &str) -> api::MissingField {
    let spec = find_spec(&site.records.customer_fields, name);
    api::MissingField {
        name: name.to_owned(),
        title: title(site, name),
        question: spec.map(|spec| spec.ask.clone()).unwrap_or_default(),
        choices: choices(spec),
        value: None,
    }
}

pub(crate) fn choices(spec: Option<&FieldSpec>) -> Vec<String> {
    match spec.map(|spec| &spec.field_type) {
        Some(FieldType::Choice(choices)) => choices.clone(),
        Some(FieldType::Bool) => vec!["yes".to_owned(), "no".to_owned()],
        _ => Vec::new(),
    }
}

/// The profile of an unidentified caller, which asks for the name so that a customer can be created.
pub(crate) fn unknown_caller_profile(site: &Site) -> api::ComputedProfile {
    let mut name = key_field(site, "name");
    if name.question.is_empty() {
        // As with statements, the country determines the language.
        let is_chinese = site.numbering.country == "86";
        let question = match is_chinese {
            true => "请问您怎么称呼？",
            false => "May I have your name?",
        };
        question.clone_into(&mut name.question);
    }
    api::ComputedProfile { missing: vec![name], ..api::ComputedProfile::default() }
}

pub(crate) fn offer(site: &Site, segment: Option<&str>) -> Option<api::CustomerOffer> {
    let spec = site.segment(segment?)?;
    (!spec.offer.is_empty()).then(|| api::CustomerOffer {
        segment: spec.name.clone(),
        text: spec.offer.clone(),
        script: spec.agent_script.clone(),
    })
}

/// Converts a counter, which is never negative.
fn unsigned(count: i64) -> u64 {
    u64::try_from(count).unwrap_or(0)
}

/// A site's segments and computed values, with customer counts and the last re-segmentation run.
pub fn customer_segments(
    site: &Site,
    counts: &ProfileCounts,
    last_run: Option<&SegmentationRow>,
) -> api::CustomerSegments {
    let empty = Thresholds::new();
    let thresholds = last_run.map_or(&empty, |row| &row.thresholds);
    let segments = site.segmentation.segments.iter();
    let values = site.computed_values().into_iter().map(|spec| api::CustomerValue {
        name: spec.name.clone(),
        title: spec.title.clone(),
        formula: spec.formula.text().to_owned(),
        example: spec.example.clone(),
    });
    api::CustomerSegments {
        segments: segments.map(|spec| segment(spec, counts, thresholds)).collect(),
        values: values.collect(),
        last_run: last_run.map(segmentation_run),
        customers: unsigned(counts.customers),
    }
}

fn segment(spec: &SegmentSpec, counts: &ProfileCounts, thresholds: &Thresholds) -> api::CustomerSegment {
    let SegmentSpec { name, title, when, top_percent, by, tier, offer, agent_script } = spec;
    let text = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    let count_in = |by_segment: &BTreeMap<String, i64>| by_segment.get(name).map_or(0, |count| unsigned(*count));
    let threshold_row = thresholds.get(name).filter(|_| top_percent.is_some());
    api::CustomerSegment {
        name: name.clone(),
        title: title.clone(),
        when: when.as_ref().map(|when| when.text().to_owned()),
        top_percent: *top_percent,
        by: text(by),
        cutoff: threshold_row.map(|threshold| threshold.min.to_string()),
        tier: tier.clone(),
        offer: text(offer),
        script: agent_script.clone(),
        customers: count_in(&counts.segments),
        accepted: count_in(&counts.accepted),
        declined: count_in(&counts.declined),
    }
}

fn segmentation_run(row: &SegmentationRow) -> api::SegmentationRun {
    let state = match row.ended_at {
        Some(_) => "ended",
        None => "running",
    };
    api::SegmentationRun {
        state: state.to_owned(),
        scanned: row.scanned,
        changed: row.changed,
        began_at: row.started_at.into(),
        ended_at: row.ended_at.map(Into::into),
    }
}

/// The sales funnel of all customers, or of one client's.
pub fn customer_funnel(site: &Site, client: Option<&ClientName>, counts: &ProfileCounts) -> api::SalesFunnel {
    let by_field = |counts: &BTreeMap<String, i64>| {
        let fields = counts.iter().map(|(name, count)| api::MissingCount {
            name: name.clone(),
            title: title(site, name),
            customers: unsigned(*count),
        });
        let mut fields: Vec<api::MissingCount> = fields.collect();
        fields.sort_by_key(|count| Reverse(count.customers));
        fields
    };
    api::SalesFunnel {
        client: client.map(ToString::to_string),
        customers: unsigned(counts.customers),
        complete: unsigned(counts.complete),
        missing: by_field(&counts.missing),
        unconfirmed: by_field(&counts.unconfirmed),
        in_segments: unsigned(counts.in_segments),
        valued: unsigned(counts.with_value),
        with_offer: unsigned(counts.with_offer),
        accepted: unsigned(counts.accepted.values().sum()),
        declined: unsigned(counts.declined.values().sum()),
    }
}
