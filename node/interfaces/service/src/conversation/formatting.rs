//! Basic formatting in e-mail replies: `**bold**`, `_italic_` and bullet lists.
//!
//! This is not CommonMark, which would also rewrite text that agents paste: paths, indented lines, `2*3*4`.

/// The HTML of a reply; `None` if it has no formatting.
pub fn to_html(text: &str) -> Option<String> {
    let lines: Vec<&str> = text.trim_end().lines().collect();
    let mut html = String::new();
    for block in lines.chunk_by(|line, next| line.starts_with("- ") && next.starts_with("- ")) {
        match block {
            [line] if !line.starts_with("- ") => html += &format!("{}<br>\n", emphasise(line)),
            items => {
                let items =
                    items.iter().map(|item| format!("<li>{}</li>\n", emphasise(item.get(2..).unwrap_or_default())));
                html += &format!("<ul>\n{}</ul>\n", items.collect::<String>());
            }
        }
    }
    (html != plain_to_html(text.trim_end())).then_some(html)
}

/// Text as HTML, with its line breaks.
pub fn plain_to_html(text: &str) -> String {
    text.lines().map(|line| format!("{}<br>\n", escape(line))).collect()
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn emphasise(line: &str) -> String {
    wrap(&wrap(&escape(line), "**", "b"), "_", "i")
}

/// Replaces pairs of `marker` that enclose whole words, so that `order_id` and a masked `****1234` stay as they are.
fn wrap(line: &str, marker: &str, tag: &str) -> String {
    let is_outside = |c: Option<char>| c.is_none_or(|c| !c.is_ascii_alphanumeric() && !marker.contains(c) && c != '/');
    let is_inside = |c: Option<char>| c.is_some_and(|c| !c.is_whitespace() && !marker.contains(c));
    let mut parts = line.split(marker).peekable();
    let mut html = parts.next().unwrap_or_default().to_owned();
    while let Some(inner) = parts.next() {
        let opens = is_outside(html.chars().next_back()) && is_inside(inner.chars().next());
        let closes = |after: &&str| is_inside(inner.chars().next_back()) && is_outside(after.chars().next());
        html += &match parts.next_if(|after| opens && closes(after)) {
            Some(after) => format!("<{tag}>{inner}</{tag}>{after}"),
            None => format!("{marker}{inner}"),
        };
    }
    html
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emphasis_and_lists_become_html() {
        let html = to_html("It ships **today**, _free_.\n- a <b>\n- **请**注意\nBye").expect("formatting");
        let list = "<ul>\n<li>a &lt;b&gt;</li>\n<li><b>请</b>注意</li>\n</ul>\n";
        assert_eq!(html, format!("It ships <b>today</b>, <i>free</i>.<br>\n{list}Bye<br>\n"));
    }

    #[test]
    fn other_text_is_not_formatting() {
        for text in
            ["order_id and order_date", "card ****1234, ****5678", "2**3**4", "a ** b ** c", "/x/_a_/y", "___", "-5"]
        {
            assert_eq!(to_html(text), None, "{text}");
        }
    }
}
