//! The agent desktop.

pub mod current_customer;
pub mod faq;
pub mod lists;
mod required_fields;
pub mod screen_pop;
pub mod session;

routes! {
    agent_skip_fields => required_fields::skip,
    agent_desk => session::desk,
    portal_show => lists::portal,
    agent_directory => lists::directory,
    agent_history => lists::call_history,
    customer_search => lists::customer_search,
    interaction_screen_pop => screen_pop::show,
    agent_phone => strowger_service::desktop::softphone::issue_credentials,
    faq_list => faq::faq,
}
