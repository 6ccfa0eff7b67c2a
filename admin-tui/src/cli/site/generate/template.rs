//! Site templates for common lines of business.
//!
//! Each is a TOML fragment that continues the `[[queue]]` section and defines the menu `welcome`. `$queue` stands
//! for the queue's name.

use super::{Plan, office};

/// A line of business.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Template {
    /// Auto attendant, reception, night mode, voicemail, parking and a conference room
    Office,
    /// Customer and technical support: customer number, ticket form
    Support,
    /// Order taking and returns: order number, order form
    Orders,
    /// Appointments and reservations: booking number, booking form
    Bookings,
    /// Billing enquiries and disputes: invoice number, dispute form
    #[value(alias = "billing-enquiries")]
    Billing,
    /// Debt collection, inbound and outbound: reference number, promise to pay, campaign
    Collections,
    /// Market research and satisfaction surveys: post-call survey, interview campaign
    Surveys,
    /// Appliance repair with appointments, spare parts, a survey call and a scorecard report
    #[value(alias = "repair")]
    ApplianceRepair,
    /// Insurance claims with a loss adjuster's appointment and calls for missing documents
    InsuranceClaim,
    /// Utility outage reports with a status announcement, and welfare and restoration calls
    UtilityOutage,
    /// Retail bank: lost cards ahead of other callers, account number, dispute form
    Bank,
    /// TV shopping: item number, order form, and callbacks for the peak after a broadcast
    TvShopping,
    /// City hotline: reports to departments, and voicemail outside office hours
    CityHotline,
}

impl Template {
    pub(super) fn render(self, plan: &Plan) -> String {
        let fragment = match self {
            Self::Office => return office::render(plan),
            Self::Support => include_str!("templates/support.toml"),
            Self::Orders => include_str!("templates/orders.toml"),
            Self::Bookings => include_str!("templates/bookings.toml"),
            Self::Billing => include_str!("templates/billing.toml"),
            Self::Collections => include_str!("templates/collections.toml"),
            Self::Surveys => include_str!("templates/surveys.toml"),
            Self::ApplianceRepair => include_str!("templates/appliance-repair.toml"),
            Self::InsuranceClaim => include_str!("templates/insurance-claim.toml"),
            Self::UtilityOutage => include_str!("templates/utility-outage.toml"),
            Self::Bank => include_str!("templates/bank.toml"),
            Self::TvShopping => include_str!("templates/tv-shopping.toml"),
            Self::CityHotline => include_str!("templates/city-hotline.toml"),
        };
        format!("{fragment}\n{}", include_str!("templates/common.toml")).replace("$queue", &plan.queue)
    }
}
