//! The report's outbound, outcome and trunk sections.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use strowger_formats::document::{Cell, Chart, Colour, Mark, Section, Series, Table};
use strowger_model::ids::TrunkName;
use strowger_model::statistics::counters::{StatsCounters, permille};
use strowger_service::view::crm::product_title;
use strowger_site::call_limits::format_amount;

use super::Report;
use super::cdr_totals::{CdrTotals, Outcomes, peaks};
use crate::reporting::format::{NONE, duration, labelled_table, percent, translator};

impl Report<'_> {
    pub(super) fn breakdowns(&self, totals: &CdrTotals) -> Vec<Section> {
        // The only outbound calls that have a queue are campaign calls, so a report filtered by queue needs this
        // section only if it has some.
        let has_outbound = !self.is_queue_filtered() || !totals.campaigns.is_empty();
        let sections = [
            has_outbound.then(|| self.outbound_section(totals)),
            Some(self.outcome_section(totals)),
            self.is_whole_site().then(|| self.trunk_section(totals)),
        ];
        sections.into_iter().flatten().collect()
    }

    fn outbound_section(&self, totals: &CdrTotals) -> Section {
        let t = translator(self.request.language);
        let row = |title: &str, campaign: &str, counters: &StatsCounters| {
            let filters = [("counted", "outbound"), ("campaign", campaign)];
            let calls = self.selected_calls_link(counters.outbound, self.request.period, &filters);
            let rate = permille(counters.outbound_connected, counters.outbound);
            [
                (t("Campaign", "外呼活动"), Cell::new(title)),
                (t("Calls", "外呼"), calls),
                (t("Connected", "接通"), Cell::new(counters.outbound_connected)),
                (t("Connect rate", "接通率"), percent(rate)),
                (t("Talk", "通话"), duration(counters.outbound_talk_ms)),
                (t("Wrap-up", "话后整理"), duration(counters.outbound_wrap_ms)),
            ]
        };
        let campaigns = totals.campaigns.iter().map(|(name, counters)| row(name, name, counters));
        let title = t("Total, including manual and case calls", "合计（含手动和工单外呼）");
        let total =
            (totals.outbound.outbound > 0 && !self.is_queue_filtered()).then(|| row(title, "", &totals.outbound));
        self.section(labelled_table(t("Outbound", "外呼"), campaigns.chain(total)), "")
    }

    fn outcome_section(&self, totals: &CdrTotals) -> Section {
        let t = translator(self.request.language);
        let total: u64 = totals.outcomes.values().sum();
        let mut outcomes: Vec<_> = totals.outcomes.iter().collect();
        outcomes.sort_by_key(|(_, count)| Reverse(**count));
        let rows = outcomes.into_iter().map(|(name, count)| {
            let filters = [("counted", "outcomes"), ("outcome", name.as_str())];
            let calls = self.selected_calls_link(*count, self.request.period, &filters);
            [
                (t("Outcome", "服务小结"), Cell::new(name)),
                (t("Calls", "通话"), calls),
                (t("Share", "占比"), percent(permille(*count, total))),
            ]
        });
        let note = t(
            "A call counts once per agent, under each current segment of its customer and each product of its cases or lead.",
            "每通电话按坐席各计一次，计入客户当前所属的各细分，以及其工单或线索中的各产品。",
        );
        let mut section = self.section(labelled_table(t("Outcomes", "服务小结"), rows), note);
        let titles = [t("Outcomes by segment", "按客户细分"), t("Segment", "客户细分")];
        section.tables.push(
            self.cross_table(titles, "segment", &totals.segments, |name| Some(self.site.segment(name)?.title.clone())),
        );
        let (titles, rows) = ([t("Outcomes by product", "按产品"), t("Product", "产品")], self.context.cluster.rows());
        section
            .tables
            .push(self.cross_table(titles, "product", &totals.products, |id| product_title(&*rows, &self.site, id)));
        section
    }

    fn cross_table(
        &self,
        [title, heading]: [&str; 2],
        filter: &str,
        groups: &BTreeMap<String, Outcomes>,
        title_of: impl Fn(&str) -> Option<String>,
    ) -> Table {
        let t = translator(self.request.language);
        let columns: BTreeSet<&str> = groups.values().flat_map(Outcomes::keys).map(String::as_str).collect();
        let mut headings = vec![heading, t("Total", "合计")];
        headings.extend(columns.iter().copied());
        let rows = groups.iter().map(|(name, outcomes)| {
            let calls = |count: u64, outcome: &str| {
                let filters = [("counted", "outcomes"), ("outcome", outcome), (filter, name.as_str())];
                self.selected_calls_link(count, self.request.period, &filters)
            };
            let title = title_of(name).filter(|title| !title.is_empty());
            let mut row = vec![Cell::new(title.as_ref().unwrap_or(name)), calls(outcomes.values().sum(), "")];
            row.extend(columns.iter().map(|outcome| calls(outcomes.get(*outcome).copied().unwrap_or(0), outcome)));
            row
        });
        Table::new(title, &headings, rows)
    }

    fn trunk_section(&self, totals: &CdrTotals) -> Section {
        let t = translator(self.request.language);
        let cost = format!("{} {}", t("Cost", "费用"), self.site.tariff.currency);
        let rows = totals.trunks.iter().map(|(name, trunk)| {
            let spec = self.site.trunks.get(&TrunkName::from(name.as_str()));
            let channels = spec.map_or_else(|| Cell::new(NONE), |spec| Cell::new(spec.channels));
            let calls = self.calls_link(trunk.calls, self.request.period, &[("trunk", name.as_str())]);
            let peak = peaks(&trunk.legs, &[self.request.period]).pop();
            let mut row = vec![
                (t("Trunk", "中继"), Cell::new(name)),
                (t("Calls", "通话"), calls),
                (t("Peak channels", "并发峰值"), Cell::new(peak.unwrap_or(0))),
                (t("Channels", "通道数"), channels),
                (t("Inbound time", "呼入时长"), duration(trunk.inbound_ms)),
                (t("Outbound time", "呼出时长"), duration(trunk.outbound_ms)),
                (t("Billable minutes", "计费分钟"), Cell::new(trunk.billed_minutes)),
            ];
            if self.request.include_costs {
                let costs = [
                    (t("Outbound cost", "呼出费用"), trunk.outbound_cost),
                    (t("Toll-free cost", "被叫付费"), trunk.inbound_cost),
                    (t("Rental", "月租"), trunk.rental),
                ];
                let total = costs.iter().map(|(_, amount)| *amount).fold(0, u64::saturating_add);
                let costs = costs.into_iter().chain([(cost.trim_end(), total)]);
                row.extend(costs.map(|(heading, amount)| (heading, Cell::new(format_amount(amount)))));
            }
            row
        });
        let note = t(
            "Finished calls only. Minutes are rounded up per call; numbers without a rate add no cost. Rental is prorated by day.",
            "仅含已结束的通话。不足一分钟按一分钟计；未配置费率的号码不计费用；月租按天分摊。",
        );
        let mut section = self.section(labelled_table(t("Trunks", "中继"), rows), note);
        if !totals.trunks.is_empty() {
            let legs = totals.trunks.values().flat_map(|trunk| &trunk.legs);
            let values = peaks(legs, &self.intervals).into_iter().map(|peak| Some(peak as f64));
            let series = Series::new(t("All trunks", "全部中继"), Mark::Bar, Colour::Blue, values);
            section.charts.push(Chart::new(t("Peak channels in use", "通道并发峰值"), &self.labels(), vec![series]));
        }
        section
    }
}
