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
    let standing = &row.standing;
    let missing = standing.missing.iter().map(|name| key_field(site, name));
    let unconfirmed = standing
        .unconfirmed
        .iter()
        .map(|name| api::MissingField { value: Some(row.profile.field_text(name)), ..key_field(site, name) });
    let segments = site.standing.segments.iter();
    let segments = segments.filter(|one| standing.segments.contains(&one.name));
    let values = site.computed_values().into_iter().filter_map(|spec| {
        Some(api::ComputedValue {
            name: spec.name.clone(),
            title: spec.title.clone(),
            value: standing.values.get(&spec.name)?.display(),
        })
    });
    api::ComputedProfile {
        effective: standing.is_complete(),
        missing: missing.collect(),
        unconfirmed: unconfirmed.collect(),
        segments: segments.map(|one| api::SegmentName { name: one.name.clone(), title: one.title.clone() }).collect(),
        values: values.collect(),
        tier: row.tier().map(str::to_owned),
        offer: offer(site, standing.strategy.as_deref()),
        answered: row.offered.as_ref().map(|offered| api::AnsweredOffer {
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
        ask: spec.map(|spec| spec.ask.clone()).unwrap_or_default(),
        choices: choices(spec),
        value: None,
    }
}

pub(crate) fn choices(spec: Option<&FieldSpec>) -> Vec<String> {
    match spec.map(|spec| &spec.form) {
        Some(FieldType::Choice(words)) => words.clone(),
        Some(FieldType::Yes) => vec!["yes".to_owned(), "no".to_owned()],
        _ => Vec::new(),
    }
}

/// The profile of an unidentified caller, which asks for the name so that a customer can be created.
pub(crate) fn unknown_caller_profile(site: &Site) -> api::ComputedProfile {
    let mut name = key_field(site, "name");
    if name.ask.is_empty() {
        // As with statements, the country determines the language.
        let is_chinese = site.numbering.country == "86";
        let ask = match is_chinese {
            true => "请问您怎么称呼？",
            false => "May I have your name?",
        };
        ask.clone_into(&mut name.ask);
    }
    api::ComputedProfile { missing: vec![name], ..api::ComputedProfile::default() }
}

pub(crate) fn offer(site: &Site, segment: Option<&str>) -> Option<api::CustomerOffer> {
    let spec = site.segment(segment?)?;
    (!spec.offer.is_empty()).then(|| api::CustomerOffer {
        segment: spec.name.clone(),
        text: spec.offer.clone(),
        script: spec.guide.clone(),
    })
}

/// Converts a counter, which is never negative.
fn number(count: i64) -> u64 {
    u64::try_from(count).unwrap_or(0)
}

/// A site's segments and computed values, with customer counts and the last re-segmentation run.
pub fn customer_segments(
    site: &Site,
    counts: &ProfileCounts,
    sorting: Option<&SegmentationRow>,
) -> api::CustomerSegments {
    let none = Thresholds::new();
    let thresholds = sorting.map_or(&none, |row| &row.thresholds);
    let segments = site.standing.segments.iter();
    let values = site.computed_values().into_iter().map(|spec| api::CustomerValue {
        name: spec.name.clone(),
        title: spec.title.clone(),
        formula: spec.formula.text().to_owned(),
        example: spec.example.clone(),
    });
    api::CustomerSegments {
        segments: segments.map(|one| segment(one, counts, thresholds)).collect(),
        values: values.collect(),
        sorting: sorting.map(last_sorting),
        customers: number(counts.customers),
    }
}

fn segment(spec: &SegmentSpec, counts: &ProfileCounts, thresholds: &Thresholds) -> api::CustomerSegment {
    let SegmentSpec { name, title, when, top_percent, by, tier, offer, guide } = spec;
    let text = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    let own = |all: &BTreeMap<String, i64>| all.get(name).map_or(0, |count| number(*count));
    let least = thresholds.get(name).filter(|_| top_percent.is_some());
    api::CustomerSegment {
        name: name.clone(),
        title: title.clone(),
        when: when.as_ref().map(|when| when.text().to_owned()),
        top_percent: *top_percent,
        by: text(by),
        least: least.map(|known| known.least.to_string()),
        tier: tier.clone(),
        offer: text(offer),
        script: guide.clone(),
        customers: own(&counts.segments),
        taken: own(&counts.taken),
        declined: own(&counts.declined),
    }
}

fn last_sorting(row: &SegmentationRow) -> api::SegmentationRun {
    let state = match row.ended_at {
        Some(_) => "ended",
        None => "running",
    };
    api::SegmentationRun {
        state: state.to_owned(),
        looked: row.looked,
        changed: row.changed,
        began_at: row.began_at.into(),
        ended_at: row.ended_at.map(Into::into),
    }
}

/// The sales funnel of all customers, or of one client's.
pub fn customer_funnel(site: &Site, client: Option<&ClientName>, counts: &ProfileCounts) -> api::SalesFunnel {
    let by_field = |counts: &BTreeMap<String, i64>| {
        let fields = counts.iter().map(|(name, count)| api::MissingCount {
            name: name.clone(),
            title: title(site, name),
            customers: number(*count),
        });
        let mut fields: Vec<api::MissingCount> = fields.collect();
        fields.sort_by_key(|one| Reverse(one.customers));
        fields
    };
    api::SalesFunnel {
        client: client.map(ToString::to_string),
        customers: number(counts.customers),
        effective: number(counts.effective),
        missing: by_field(&counts.missing),
        unconfirmed: by_field(&counts.unconfirmed),
        in_segments: number(counts.in_segments),
        valued: number(counts.valued),
        with_offer: number(counts.with_offer),
        taken: number(counts.taken.values().sum()),
        declined: number(counts.declined.values().sum()),
    }
}
