//! Charts as inline SVG: bars and lines over one axis that includes zero.

use std::f64::consts::SQRT_2;

use serde::{Serialize, Serializer};

/// The plot area within the 1100 × 240 view box.
const LEFT: f64 = 52.0;
const WIDTH: f64 = 1020.0;
const BOTTOM: f64 = 212.0;
const HEIGHT: f64 = 200.0;
/// Steps of the vertical axis.
const STEPS: u8 = 4;
/// Labels that fit on the horizontal axis.
const LABELS_MAX: usize = 12;
/// Slanted labels that fit on the horizontal axis.
const SLANTED_LABELS_MAX: usize = 60;
/// The width at which a slanted label is truncated.
const SLANTED_WIDTH_MAX: f64 = 170.0;
/// The mean width of a Latin character in a label.
const CHAR_WIDTH: f64 = 6.5;

/// How a series is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// Bars, stacked on those of earlier series.
    Bar,
    /// Bars, beside those of other series.
    GroupedBar,
    /// A line with a dot for each value.
    Line,
    /// A dashed line, for a goal or a limit.
    Dashed,
}

/// Colours that stay distinct with colour blindness.
#[derive(Clone, Copy, Debug)]
pub enum Colour {
    /// The main series.
    Blue,
    /// Failures.
    Orange,
    /// Spare capacity.
    Green,
    /// The remainder.
    Grey,
    /// Totals and goals.
    Black,
}

impl Colour {
    fn css(self) -> &'static str {
        match self {
            Self::Blue => "#1f6fb5",
            Self::Orange => "#d55e00",
            Self::Green => "#58b99a",
            Self::Grey => "#b4bcc6",
            Self::Black => "currentColor",
        }
    }
}

/// One value for each interval.
#[derive(Clone, Debug)]
pub struct Series {
    name: String,
    mark: Mark,
    colour: Colour,
    values: Vec<Option<f64>>,
}

impl Series {
    /// A series. Missing and non-finite values leave a gap.
    pub fn new(name: &str, mark: Mark, colour: Colour, values: impl IntoIterator<Item = Option<f64>>) -> Self {
        let valid = |value: Option<f64>| value.filter(|value| value.is_finite());
        Self { name: name.to_owned(), mark, colour, values: values.into_iter().map(valid).collect() }
    }

    fn at(&self, index: usize) -> Option<f64> {
        self.values.get(index).copied().flatten()
    }
}

/// A chart with its caption and legend.
#[derive(Clone, Debug)]
pub struct Chart {
    title: String,
    labels: Vec<String>,
    series: Vec<Series>,
    is_percent: bool,
    is_categorical: bool,
    shows_title: bool,
}

impl Chart {
    /// A chart with one label for each interval.
    pub fn new(title: &str, labels: &[String], series: Vec<Series>) -> Self {
        Self {
            title: title.to_owned(),
            labels: labels.to_vec(),
            series,
            is_percent: false,
            is_categorical: false,
            shows_title: true,
        }
    }

    /// Fixes the axis at 0 to 100 %.
    pub fn percent(self) -> Self {
        Self { is_percent: true, ..self }
    }

    /// Slants labels that do not fit, instead of skipping some: a reader cannot infer a name from its neighbours.
    pub fn categorical(self) -> Self {
        Self { is_categorical: true, ..self }
    }

    /// Hides the caption but keeps the title for screen readers. Use it when the heading above the chart already shows
    /// the title.
    pub fn without_caption(self) -> Self {
        Self { shows_title: false, ..self }
    }

    /// The width of the longest label, if labels are slanted.
    fn slanted_width(&self) -> Option<f64> {
        let widths = self.labels.iter().map(|label| label.chars().map(char_width).sum::<f64>());
        let widest = widths.fold(0.0, f64::max);
        (self.is_categorical && widest > self.slot_width()).then_some(widest.min(SLANTED_WIDTH_MAX))
    }

    fn html(&self) -> String {
        let title = escape(&self.title);
        let caption = if self.shows_title { title.as_str() } else { "" };
        let mut html = format!("<figure><figcaption><strong>{caption}</strong>");
        for series in &self.series {
            let border = match series.mark {
                Mark::Bar | Mark::GroupedBar => "10px solid",
                Mark::Line => "2px solid",
                Mark::Dashed => "2px dashed",
            };
            let (colour, name) = (series.colour.css(), escape(&series.name));
            html += &format!(r#"<span><i style="border-top:{border} {colour}"></i>{name}</span>"#);
        }
        let height = 240.0 + self.slanted_width().unwrap_or(0.0) / SQRT_2;
        html += &format!(r#"</figcaption><svg viewBox="0 0 1100 {height:.0}" role="img" aria-label="{title}">"#);
        let axis = self.axis();
        html += &self.axes(axis);
        html += &self.bars(axis);
        for series in self.series.iter().filter(|series| matches!(series.mark, Mark::Line | Mark::Dashed)) {
            html += &self.line(series, axis);
        }
        html += &self.tooltips();
        html + "</svg></figure>"
    }

    fn stacked(&self) -> impl Iterator<Item = &Series> {
        self.series.iter().filter(|series| series.mark == Mark::Bar)
    }

    /// The smallest axis range that covers all values and has grid lines at round integers.
    fn axis(&self) -> Axis {
        if self.is_percent {
            return Axis { low: 0.0, high: 100.0 };
        }
        let (below, above) = (self.extent(-1.0), self.extent(1.0));
        // Zero is a grid line, so values on both sides may need one more step.
        let count = STEPS - u8::from(below > 0.0 && above > 0.0);
        let min_step = ((below + above) / f64::from(count)).max(1.0);
        let magnitude = 10_f64.powf(min_step.log10().floor());
        let steps = [1.0, 1.5, 2.0, 2.5, 3.0, 4.0, 5.0, 8.0, 10.0].map(|factor| (factor * magnitude).ceil());
        let step = steps.into_iter().find(|step| *step >= min_step).unwrap_or(min_step);
        let low = -(below / step).ceil() * step;
        Axis { low, high: low + step * f64::from(STEPS) }
    }

    /// The greatest distance from zero in the direction of `sign`.
    fn extent(&self, sign: f64) -> f64 {
        let distance = |value: f64| (value * sign).max(0.0);
        let stack = |index| self.stacked().filter_map(|series| series.at(index)).map(distance).sum::<f64>();
        let values = self.series.iter().flat_map(|series| series.values.iter().flatten().copied());
        (0..self.labels.len()).map(stack).chain(values.map(distance)).fold(0.0, f64::max)
    }

    fn unit(&self) -> &'static str {
        if self.is_percent { "%" } else { "" }
    }

    fn slot_width(&self) -> f64 {
        WIDTH / self.labels.len().max(1) as f64
    }

    fn centre(&self, index: usize) -> f64 {
        LEFT + self.slot_width() * (index as f64 + 0.5)
    }

    fn axes(&self, axis: Axis) -> String {
        let (mut svg, unit) = (String::new(), self.unit());
        for step in 0..=STEPS {
            let value = axis.low + (axis.high - axis.low) / f64::from(STEPS) * f64::from(step);
            let y = axis.y(value);
            // The margin has room for six digits.
            let value = if value.abs() < 1e6 { value.to_string() } else { format!("{}M", value / 1e6) };
            svg += &format!(r#"<path class="grid" d="M{LEFT} {y:.1}h{WIDTH}"/>"#);
            svg += &format!(r#"<text x="{LEFT}" y="{y:.1}" dx="-8" dy="4" text-anchor="end">{value}{unit}</text>"#);
        }
        svg + &self.label_texts()
    }

    fn label_texts(&self) -> String {
        let (mut svg, slanted) = (String::new(), self.slanted_width());
        let max_labels = if self.is_categorical { SLANTED_LABELS_MAX } else { LABELS_MAX };
        let stride = self.labels.len().div_ceil(max_labels).max(1);
        for (index, label) in self.labels.iter().enumerate().step_by(stride) {
            let x = self.centre(index);
            let (width, placement) = match slanted {
                Some(width) => (
                    width.min(x * SQRT_2 - 2.0 * CHAR_WIDTH),
                    format!(r#"dx="-6" dy="12" text-anchor="end" transform="rotate(-45 {x:.1} {BOTTOM})""#),
                ),
                None => (self.slot_width() * stride as f64, r#"dy="20" text-anchor="middle""#.to_owned()),
            };
            let label = escape(&shorten(label, width));
            svg += &format!(r#"<text x="{x:.1}" y="{BOTTOM}" {placement}>{label}</text>"#);
        }
        svg
    }

    fn bars(&self, axis: Axis) -> String {
        let (mut svg, width) = (String::new(), (self.slot_width() * 0.72).min(64.0));
        let mut bar = |series: &Series, x: f64, width: f64, base: f64, value: f64| {
            let (start, end) = (axis.y(base), axis.y(base + value));
            let (y, height, fill) = (start.min(end), (start - end).abs(), series.colour.css());
            if height > 0.0 {
                svg +=
                    &format!(r#"<rect x="{x:.2}" y="{y:.1}" width="{width:.2}" height="{height:.1}" fill="{fill}"/>"#);
            }
        };
        let grouped = || self.series.iter().filter(|series| series.mark == Mark::GroupedBar);
        let share = width / grouped().count().max(1) as f64;
        for index in 0..self.labels.len() {
            let (x, mut below, mut above) = (self.centre(index) - width / 2.0, 0.0, 0.0);
            for series in self.stacked() {
                let value = series.at(index).unwrap_or(0.0);
                let base = if value < 0.0 { &mut below } else { &mut above };
                bar(series, x, width, *base, value);
                *base += value;
            }
            for (position, series) in grouped().enumerate() {
                bar(series, x + share * position as f64, share, 0.0, series.at(index).unwrap_or(0.0));
            }
        }
        svg
    }

    fn line(&self, series: &Series, axis: Axis) -> String {
        let (mut path, mut dots, mut pen) = (String::new(), String::new(), 'M');
        let (colour, radius) = (series.colour.css(), (self.slot_width() / 4.0).clamp(1.0, 3.5));
        for index in 0..self.labels.len() {
            let Some(value) = series.at(index) else {
                pen = 'M';
                continue;
            };
            let (x, y) = (self.centre(index), axis.y(value));
            path += &format!("{pen}{x:.1} {y:.1}");
            pen = 'L';
            if series.mark == Mark::Line {
                dots += &format!(r#"<circle cx="{x:.1}" cy="{y:.1}" r="{radius:.1}" fill="{colour}"/>"#);
            }
        }
        let class = if series.mark == Mark::Dashed { "line dashed" } else { "line" };
        format!(r#"<path class="{class}" stroke="{colour}" d="{path}"/>{dots}"#)
    }

    /// An invisible column for each interval, whose title browsers show on hover.
    fn tooltips(&self) -> String {
        let (mut svg, width, y) = (String::new(), self.slot_width(), BOTTOM - HEIGHT);
        for (index, label) in self.labels.iter().enumerate() {
            let mut text = label.clone();
            for series in &self.series {
                if let Some(value) = series.at(index) {
                    let value = (value * 10.0).round() / 10.0;
                    text += &format!("\n{}: {value}{}", series.name, self.unit());
                }
            }
            let (x, text) = (self.centre(index) - width / 2.0, escape(&text));
            svg += &format!(r#"<rect class="hover" x="{x:.2}" y="{y}" width="{width:.2}" height="{HEIGHT}">"#);
            svg += &format!("<title>{text}</title></rect>");
        }
        svg
    }
}

/// The template receives a chart as finished markup.
impl Serialize for Chart {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.html())
    }
}

/// The range of the vertical axis.
#[derive(Clone, Copy)]
struct Axis {
    low: f64,
    high: f64,
}

impl Axis {
    fn y(self, value: f64) -> f64 {
        BOTTOM - HEIGHT * ((value - self.low) / (self.high - self.low)).clamp(0.0, 1.0)
    }
}

/// Truncates a label to about `width`; its tooltip shows the full text.
fn shorten(label: &str, width: f64) -> String {
    let mut used = 0.0;
    let fits = |c: &char| {
        used += char_width(*c);
        used <= width
    };
    let start: String = label.chars().take_while(fits).collect();
    if start == label { start } else { start + "…" }
}

fn char_width(c: char) -> f64 {
    if c.is_ascii() { CHAR_WIDTH } else { 2.0 * CHAR_WIDTH }
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chart(mark: Mark, series: &[&[f64]]) -> Chart {
        let labels = vec![String::new(); series[0].len()];
        let to_series = |values: &&[f64]| Series::new("", mark, Colour::Blue, values.iter().copied().map(Some));
        Chart::new("", &labels, series.iter().map(to_series).collect())
    }

    #[test]
    fn axis_has_round_steps() {
        for (peak, top) in [(0.0, 4.0), (5.0, 8.0), (41.0, 60.0), (1_000.0, 1_000.0)] {
            assert_eq!(chart(Mark::Bar, &[&[peak]]).axis().high, top, "{peak}");
        }
    }

    #[test]
    fn bars_stack_in_proportion() {
        let html = chart(Mark::Bar, &[&[30.0], &[10.0]]).html();
        assert!(html.contains(r#"y="62.0" width="64.00" height="150.0""#), "{html}");
        assert!(html.contains(r#"y="12.0" width="64.00" height="50.0""#), "{html}");
    }

    #[test]
    fn grouped_bars_extend_to_both_sides_of_zero() {
        let html = chart(Mark::GroupedBar, &[&[40.0], &[-20.0]]).html();
        for bar in [
            r#"x="530.00" y="62.0" width="32.00" height="100.0""#,
            r#"x="562.00" y="162.0" width="32.00" height="50.0""#,
        ] {
            assert!(html.contains(bar), "{html}");
        }
    }

    #[test]
    fn every_category_has_its_label() {
        let labels: Vec<String> = (0..30).map(|agent| format!("agent {agent}")).collect();
        let html = Chart::new("", &labels, Vec::new()).categorical().html();
        for label in labels {
            assert!(html.contains(&format!(">{label}</text>")), "{html}");
        }
    }

    #[test]
    fn missing_value_breaks_the_line() {
        let html = chart(Mark::Line, &[&[4.0, f64::NAN, 0.0]]).html();
        assert!(html.contains(r#"d="M222.0 12.0M902.0 212.0""#), "{html}");
    }
}
