//! The SVG chart of our costs relative to the peers', on a logarithmic axis.

use std::fmt::Write as _;

const PEERS: [(&str, &str); 2] = [("Asterisk", "#2563eb"), ("Kamailio", "#c2570c")];
const WIDTH: f64 = 820.0;
/// The position of ratio 1.
const PARITY_X: f64 = 510.0;
/// The width of a factor of two.
const OCTAVE: f64 = 62.0;
const BAR: f64 = 15.0;
const TOP: f64 = 62.0;

/// Each bar has a label, a peer and a ratio. Rows are sorted by their ratio to the first peer.
pub(super) fn render(bars: &[&(String, String, f64)]) -> String {
    let mut rows = Vec::from_iter(bars.iter().filter(|(_, peer, _)| peer == PEERS[0].0));
    rows.sort_by(|left, right| left.2.total_cmp(&right.2));
    let (mut body, mut y) = (String::new(), TOP);
    for (label, ..) in rows {
        let _ = writeln!(body, r#"<text x="12" y="{}">{label}</text>"#, y + 12.0);
        for (peer, colour) in PEERS {
            let Some((.., ratio)) = bars.iter().find(|bar| bar.0 == *label && bar.1 == peer) else {
                continue;
            };
            let length = ratio.log2().clamp(-3.0, 4.0) * OCTAVE;
            let (anchor, gap) = if length < 0.0 { ("end", -4.0) } else { ("start", 4.0) };
            let _ = writeln!(
                body,
                r#"<rect x="{:.0}" y="{y}" width="{:.0}" height="{}" fill="{colour}"/><text x="{:.0}" y="{}" text-anchor="{anchor}">{ratio:.2}</text>"#,
                PARITY_X + length.min(0.0),
                length.abs(),
                BAR - 2.0,
                PARITY_X + length + gap,
                y + 11.0,
            );
            y += BAR;
        }
        y += 9.0;
    }
    let [(first, first_colour), (second, second_colour)] = PEERS;
    format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {y}" width="{WIDTH}" font-family="sans-serif" font-size="13" fill="#1f2937">
<rect width="{WIDTH}" height="{y}" fill="#fff"/>
<text x="12" y="22" font-size="15" font-weight="bold">Cost of three Strowger nodes, divided by that of one <tspan fill="{first_colour}">{first}</tspan> or <tspan fill="{second_colour}">{second}</tspan></text>
<text x="{}" y="50" text-anchor="end">← Strowger is ahead</text><text x="{}" y="50">Strowger is behind →</text>
{body}<path d="M{PARITY_X} 38V{y}" stroke="#1f2937"/>
</svg>
"##,
        PARITY_X - 8.0,
        PARITY_X + 8.0,
    )
}
