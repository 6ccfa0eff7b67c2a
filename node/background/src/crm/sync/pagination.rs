//! Finds the next page of an HTTP source: by Link header, URL, cursor or page number.

use serde_json::Value;
use strowger_model::site::JsonSource;
use strowger_platform::lookup::result::field;
use url::Url;

/// Where common APIs put the next page's URL: OData, Salesforce, HubSpot, JSON:API, HAL, Zendesk, Django.
const NEXT_URL_FIELDS: [&str; 7] =
    ["@odata.nextLink", "nextRecordsUrl", "paging.next.link", "links.next", "_links.next.href", "next_page", "next"];

/// Cursors with their query parameters: HubSpot, whose link is optional, and Google.
const CURSOR_FIELDS: [(&str, &str); 2] = [("paging.next.after", "after"), ("nextPageToken", "pageToken")];

/// Field names, in lower case and without punctuation, that indicate further pages.
const MORE_FLAGS: &str = "hasmore more morerecords hasnext hasnextpage moreitemsincollection";
const LAST_FLAGS: &str = "done last islast endofstream";
const NEXT_PAGE_HINTS: &str = "next nextcursor nextpage nextpagetoken nexttoken nextlink nexturl nextpageurl nextoffset \
    nextrecordsurl odatanextlink";
const TOTAL_FIELDS: &str = "total totalsize totalcount totalresults totalitems odatacount count";

/// The customers on a page.
pub(super) fn items<'b>(source: &JsonSource, body: &'b Value) -> Result<&'b Vec<Value>, String> {
    let path = source.items.as_deref().unwrap_or(".");
    let found = if path == "." { Some(body) } else { field(body, path) };
    found.and_then(Value::as_array).ok_or_else(|| format!("the response has no array at \"{path}\"; check `items`"))
}

/// The target with the relation `next` in a Link header (RFC 8288 §3).
pub(super) fn next_link(header: &str) -> Option<String> {
    header.split('<').skip(1).find_map(|link| {
        let (target, parameters) = link.split_once('>')?;
        let mut parameters = parameters.split([';', ',']).filter_map(|parameter| parameter.split_once('='));
        let (_, relations) = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("rel"))?;
        relations.split([' ', '"']).any(|relation| relation.eq_ignore_ascii_case("next")).then(|| target.to_owned())
    })
}

/// The reference to the page after `url`; `None` at the end. `link` comes from the Link header.
pub(super) fn next_page(
    source: &JsonSource,
    url: &Url,
    body: &Value,
    link: Option<String>,
) -> Result<Option<String>, String> {
    let value_at = |path: &str| match field(body, path)? {
        Value::Null | Value::Bool(false) => None,
        Value::String(text) => (!text.is_empty()).then(|| Ok(text.clone())),
        Value::Number(number) => Some(Ok(number.to_string())),
        _ => Some(Err(format!("\"{path}\" is neither a URL nor a cursor; check `next_page`"))),
    };
    let Some(parameter) = source.page_parameter.as_deref() else {
        return match &source.next_page {
            Some(path) => value_at(path).or(link.map(Ok)),
            None => link.map(Ok).or_else(|| NEXT_URL_FIELDS.into_iter().find_map(value_at)).or_else(|| {
                CURSOR_FIELDS.into_iter().find_map(|(path, parameter)| {
                    Some(value_at(path)?.map(|cursor| with_parameter(url, parameter, &cursor)))
                })
            }),
        }
        .transpose();
    };
    let value = match &source.next_page {
        Some(path) => value_at(path).transpose()?,
        None if items(source, body)?.is_empty() => None,
        None => {
            let current = url.query_pairs().find(|(name, _)| name == parameter);
            let current: u64 = current.and_then(|(_, number)| number.parse().ok()).unwrap_or(1);
            Some(current.saturating_add(1).to_string())
        }
    };
    Ok(value.map(|value| with_parameter(url, parameter, &value)))
}

fn with_parameter(url: &Url, parameter: &str, value: &str) -> String {
    let mut next = url.clone();
    let others = url.query_pairs().filter(|(name, _)| name != parameter);
    next.query_pairs_mut().clear().extend_pairs(others).append_pair(parameter, value);
    next.into()
}

/// Fails if no next page was found, but the response indicates more rows.
pub(super) fn check_last_page(body: &Value, rows: usize, is_first: bool) -> Result<(), String> {
    let mut fields = Vec::new();
    collect_metadata(body, &mut fields);
    let find = |names: &str, matches: &dyn Fn(&Value) -> bool| {
        fields.iter().find_map(|&(name, value)| {
            let normalised = name.replace(|c: char| !c.is_alphabetic(), "");
            let is_known = names.split(' ').any(|known| known.eq_ignore_ascii_case(&normalised));
            (is_known && matches(value)).then_some(name)
        })
    };
    let flag = |has_more: bool| {
        find(MORE_FLAGS, &|value| value.as_bool() == Some(has_more))
            .or_else(|| find(LAST_FLAGS, &|value| value.as_bool() == Some(!has_more)))
    };
    let is_set = |value: &Value| {
        value.as_str().is_some_and(|text| !text.is_empty())
            || value.as_u64() > Some(0)
            || value.as_object().is_some_and(|fields| fields.values().any(Value::is_string))
    };
    // Trust these hints only on the first page: after that, the total may have changed, and some APIs always return a
    // cursor.
    let hint = find(NEXT_PAGE_HINTS, &is_set)
        .filter(|_| rows > 0)
        .or_else(|| find(TOTAL_FIELDS, &|value| value.as_u64() > Some(rows as u64)))
        .filter(|_| is_first && flag(false).is_none());
    match flag(true).or(hint) {
        Some(name) => Err(format!(
            "{name:?} indicates more rows, but no next page was found; check `next_page` and `page_parameter`"
        )),
        None => Ok(()),
    }
}

/// Collects all fields that are not inside an array, which leaves out the fields of the customer items.
fn collect_metadata<'b>(value: &'b Value, fields: &mut Vec<(&'b str, &'b Value)>) {
    for (name, inner) in value.as_object().into_iter().flatten() {
        fields.push((name.as_str(), inner));
        collect_metadata(inner, fields);
    }
}

/// Resolves the next page's URL against the current one. It must have the same origin, because requests carry
/// credentials.
pub(super) fn resolve(base: &Url, reference: &str) -> Result<Url, String> {
    let next = base.join(reference).map_err(|reason| format!("invalid URL of the next page: {reason}"))?;
    if next.origin() != base.origin() {
        return Err("the next page is on another host, port or scheme".to_owned());
    }
    Ok(next)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_pagination_style_finds_the_next_page() {
        let url = Url::parse("https://crm.example/c?n=2").expect("a URL");
        for (path, parameter, body, expected) in [
            (None, None, json!({"@odata.nextLink": "https://crm.example/c?s=2"}), Some("/c?s=2")),
            (None, None, json!({"nextRecordsUrl": "/q/2"}), Some("/q/2")),
            (None, None, json!({"next": null}), None),
            (Some("a.b"), None, json!({"a": {"b": "?p=2"}}), Some("/c?p=2")),
            (Some("a"), Some("after"), json!({"a": "x&y"}), Some("/c?n=2&after=x%26y")),
            (Some("a"), Some("after"), json!({"a": ""}), None),
            (None, Some("page"), json!([{}]), Some("/c?n=2&page=2")),
            (None, Some("n"), json!([{}]), Some("/c?n=3")),
            (None, Some("page"), json!([]), None),
        ] {
            let source = JsonSource {
                next_page: path.map(str::to_owned),
                page_parameter: parameter.map(str::to_owned),
                ..JsonSource::default()
            };
            let next = next_page(&source, &url, &body, None).expect("valid");
            let next = next.map(|next| resolve(&url, &next).expect("same origin").to_string());
            assert_eq!(next, expected.map(|path| format!("https://crm.example{path}")), "{body}");
        }
        assert_eq!(next_link("</1>; rel=prev, </3?f=a,b>; REL=\"last next\"").as_deref(), Some("/3?f=a,b"));
        for other in ["//other.example/c", "http://crm.example/c", "https://crm.example:8443/"] {
            assert!(resolve(&url, other).is_err(), "{other}");
        }
    }
}
