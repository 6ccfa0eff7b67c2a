//! `strowger campaign results`: conversions, A/B variants and survey answers.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use strowger_api::{Campaign, VariantResult};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};

/// Prints a campaign's results. CSV output has the survey answers if there are any, and otherwise the variants.
pub(crate) fn print(session: &Session, campaign: &Campaign) -> Result<Exit, Failure> {
    let (output, results) = (session.output, &campaign.results);
    let variants: Vec<Value> = results.variants.iter().map(variant_row).collect();
    let answers = results.answers.iter().map(|count| {
        let mut row = json!(count);
        row["answer"] = count.answer.as_deref().unwrap_or("(free answer)").into();
        row
    });
    let tables = [(&shape::CAMPAIGN_ANSWER, answers.collect()), (&shape::CAMPAIGN_VARIANT, variants)];
    let mut tables =
        tables.iter().filter(|(_, rows)| !rows.is_empty()).map(|(shape, rows)| render::list(output, shape, rows));
    match output {
        Output::Json => return session.print(&format!("{:#}\n", json!(results))),
        Output::Csv => return session.print(&tables.next().unwrap_or_default()),
        Output::Table => {}
    }
    let mut text = format!("reached    {} of {}\n", campaign.reached, campaign.all);
    if let Some(rate) = results.conversion {
        text += &format!("converted  {}, {rate}\n", results.converted);
    }
    text += &format_counts("AMD", &results.amd);
    text += &format_counts("messages", &results.messages);
    text += &format_counts("responses", &results.responses);
    text.extend(results.quota.map(|quota| format!("quota      {quota}\n")));
    text.extend(tables.map(|table| format!("\n{table}")));
    session.print(&text)
}

fn format_counts(title: &str, counts: &BTreeMap<String, u64>) -> String {
    if counts.is_empty() {
        return String::new();
    }
    let parts: Vec<String> = counts.iter().map(|(name, count)| format!("{count} {}", name.replace('_', " "))).collect();
    format!("{title:11}{}\n", parts.join(", "))
}

fn variant_row(variant: &VariantResult) -> Value {
    let mut row = json!(variant);
    for name in ["conversion", "difference"] {
        for part in ["percent", "low", "high"] {
            row[format!("{name}_{part}")] = row[name][part].clone();
        }
    }
    row["conversion"] = json!(variant.conversion.map(|rate| rate.to_string()));
    row["difference"] = json!(variant.difference.map(|points| format!("{points:+}")));
    row
}
