//! The report's outbound campaign section: dial results, contact rate by hour, conversion and list penetration.

use strowger_analytics::statistics::StatsGrouping;
use strowger_formats::document::{Cell, Chart, Colour, Mark, Section, Series, Table, Tile};
use strowger_model::ids::CampaignName;
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::statistics::counters::permille;

use super::Report;
use super::dial_totals::{DialCounts, DialTotals};
use crate::reporting::format::{NONE, duration, labelled_table, percent, translator};

const HOUR_MS: f64 = 3_600_000.0;

/// The English and Chinese headings of [`stat_cells`].
const HEADINGS: [(&str, &str); 7] = [
    ("Dials", "拨号"),
    ("Contacts", "有效接通"),
    ("Contact rate", "有效接通率"),
    ("Conversions", "成交"),
    ("Conversion rate", "转化率"),
    ("Agent time", "坐席工时"),
    ("Sales per agent hour", "每坐席小时成交"),
];

impl Report<'_> {
    /// `None` if no campaign dialled in the period.
    pub(super) fn campaign_section(&self, totals: &DialTotals) -> Option<Section> {
        if totals.all.dials == 0 {
            return None;
        }
        let t = translator(self.request.language);
        let tiles = HEADINGS.into_iter().zip(stat_cells(&totals.all)).map(|((english, chinese), value)| Tile {
            label: t(english, chinese).to_owned(),
            value,
            detail: String::new(),
        });
        let campaigns = totals.campaigns.iter().map(|(name, counts)| (self.campaign_cell(name.as_ref()), counts));
        let hours = totals.hours.iter().map(|(hour, counts)| (Cell::new(hour), counts));
        let agents = totals.agents.iter().filter(|(id, _)| {
            self.includes_agent(id.as_str())
                && self.request.scope.can_view_intervals(&self.context.state.read(), StatsGrouping::Agent, id.as_str())
        });
        let agents = agents.map(|(id, counts)| (self.agent_label(id.as_str()), counts));
        let note = t(
            "Finished calls only. A contact is a person who reached an agent or the campaign's flow. Conversions follow the campaign's conversion setting. Agent time excludes idle time.",
            "仅含已结束的通话。有效接通指客户与坐席或活动流程接通；成交按活动的 conversion 设置统计；坐席工时不含空闲时间。",
        );
        Some(Section {
            title: t("Outbound campaigns", "外呼活动").to_owned(),
            tiles: tiles.collect(),
            charts: self.hourly_charts(totals),
            tables: vec![
                self.stats_table([t("By campaign", "按活动"), t("Campaign", "外呼活动")], campaigns),
                self.result_table(totals),
                self.stats_table([t("By agent", "按坐席"), t("Agent", "坐席")], agents),
                Table {
                    is_collapsed: true,
                    ..self.stats_table([t("By hour of day", "按小时"), t("Hour", "小时")], hours)
                },
                self.penetration_table(),
            ],
            note: note.to_owned(),
        })
    }

    /// The campaign's name, which links to its calls.
    fn campaign_cell(&self, name: Option<&CampaignName>) -> Cell {
        let Some(name) = name else {
            return Cell::new(translator(self.request.language)("(erased)", "（已删除）"));
        };
        let calls = self.selected_calls_link(1, self.request.period, &[("campaign", name.as_str())]);
        Cell::link(name, calls.href)
    }

    fn stats_table<'t>(
        &self,
        [title, heading]: [&str; 2],
        rows: impl Iterator<Item = (Cell, &'t DialCounts)>,
    ) -> Table {
        let t = translator(self.request.language);
        let headings = HEADINGS.map(|(english, chinese)| t(english, chinese));
        let rows = rows
            .map(|(name, counts)| [(heading, name)].into_iter().chain(headings.into_iter().zip(stat_cells(counts))));
        labelled_table(title, rows)
    }

    fn result_table(&self, totals: &DialTotals) -> Table {
        let t = translator(self.request.language);
        let mut headings = vec![t("Campaign", "外呼活动")];
        headings.extend(DialResult::ALL.map(|result| match result {
            DialResult::Answered => t("Contacts", "有效接通"),
            DialResult::Busy => t("Busy", "占线"),
            DialResult::NoAnswer => t("No answer", "无人接听"),
            DialResult::Machine => t("Machine", "答录机"),
            DialResult::InvalidNumber => t("Invalid number", "空号"),
            DialResult::Cancelled => t("Cancelled", "已取消"),
            DialResult::Abandoned => t("Abandoned", "呼损"),
            DialResult::Rejected => t("Rejected", "拒接"),
            DialResult::Failed => t("Failed", "失败"),
        }));
        headings.push(t("Rerouted", "重选路由"));
        let rows = totals.campaigns.iter().map(|(name, counts)| {
            let mut row = vec![self.campaign_cell(name.as_ref())];
            row.extend(DialResult::ALL.map(|result| Cell::new(counts.count(result))));
            row.push(Cell::new(counts.dials - counts.calls()));
            row
        });
        Table::new(t("Dial results", "拨号结果"), &headings, rows)
    }

    fn hourly_charts(&self, totals: &DialTotals) -> Vec<Chart> {
        let t = translator(self.request.language);
        let labels: Vec<String> = (0..24).map(|hour| format!("{hour:02}:00")).collect();
        let bars = |name: &str, colour: Colour, value: fn(&DialCounts) -> f64| {
            Series::new(name, Mark::Bar, colour, labels.iter().map(|hour| totals.hours.get(hour).map(value)))
        };
        let volume = vec![
            bars(t("Contacts", "有效接通"), Colour::Blue, |hour| hour.contacts() as f64),
            bars(t("Other dials", "其他拨号"), Colour::Grey, |hour| (hour.dials - hour.contacts()) as f64),
        ];
        let rate = bars(t("Contact rate", "有效接通率"), Colour::Green, |hour| {
            100.0 * hour.contacts() as f64 / hour.dials as f64
        });
        vec![
            Chart::new(t("Dials by hour", "各小时拨号量"), &labels, volume),
            Chart::new(t("Contact rate by hour", "各小时有效接通率"), &labels, vec![rate]).percent(),
        ]
    }

    fn penetration_table(&self) -> Table {
        let (t, client) = (translator(self.request.language), self.client());
        let campaigns = self.site.records.campaigns.iter().filter(|(_, spec)| {
            let has_queue = spec.queue.as_ref().is_some_and(|queue| self.queues.contains(queue));
            (has_queue || !self.is_queue_filtered())
                && (client.is_none() || self.site.client_of_campaign(spec) == client.as_ref())
        });
        let (state, mut rows) = (self.context.state.read(), Vec::new());
        for (name, _) in campaigns {
            let lists = state.lists_of(&self.site.tenant, name);
            for list in lists.filter(|list| !list.is_deleted() && self.request.scope.can_view_list(&self.site, list)) {
                let (counts, leads) = (&list.counts, list.counts.tasks.total());
                let penetration = permille(counts.attempted, leads);
                rows.push([
                    (t("Campaign", "外呼活动"), Cell::new(name)),
                    (t("List", "名单"), Cell::new(&list.name)),
                    (t("Leads", "线索"), Cell::new(leads)),
                    (t("Attempted", "已拨打"), Cell::new(counts.attempted)),
                    (t("Penetration", "渗透率"), percent(penetration)),
                    (t("Reached", "已触达"), Cell::new(counts.tasks.reached)),
                    (t("Converted", "已成交"), Cell::new(counts.converted)),
                    (t("Open", "未完成"), Cell::new(counts.tasks.remaining())),
                ]);
            }
        }
        Table {
            text_columns: 2, ..labelled_table(t("List penetration to date", "名单渗透率（截至目前）"), rows)
        }
    }
}

fn stat_cells(counts: &DialCounts) -> [Cell; HEADINGS.len()] {
    let per_hour = match counts.agent_ms {
        0 => NONE.to_owned(),
        ms => format!("{:.2}", counts.sales as f64 * HOUR_MS / ms as f64),
    };
    [
        Cell::new(counts.dials),
        Cell::new(counts.contacts()),
        percent(permille(counts.contacts(), counts.dials)),
        Cell::new(counts.conversions),
        percent(permille(counts.conversions, counts.contacts())),
        duration(counts.agent_ms),
        Cell::new(per_hour),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_divide_by_dials_contacts_and_agent_hours() {
        let counts = DialCounts {
            dials: 40,
            results: [(DialResult::Answered, 10), (DialResult::Machine, 30)].into(),
            conversions: 4,
            sales: 3,
            agent_ms: 7_200_000,
        };
        let rates = |counts: &DialCounts| [2, 4, 6].map(|at: usize| stat_cells(counts)[at].text.clone());
        assert_eq!(rates(&counts), ["25.0%", "40.0%", "1.50"]);
        assert_eq!(rates(&DialCounts::default()), [NONE; 3]);
    }
}
