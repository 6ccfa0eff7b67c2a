//! Authentication, authorisation and fraud limits.

pub mod audit;
pub mod audit_findings;
pub mod bans;
pub mod certificate;
pub mod failed_logins;
pub mod login;
mod scim;
pub mod spending;
pub mod tokens;

routes! {
    limit_list => spending::list,
    limit_show => spending::show,
    certificate_show => certificate::show,
    certificate_install => certificate::install,
    certificate_remove => certificate::remove,
    ban_list => bans::bans,
    ban_add => bans::ban,
    ban_lift => bans::unban,
    user_list => login::users::list,
    user_add => login::users::add,
    user_show => login::users::show,
    user_set => login::users::set,
    user_reset => login::users::reset,
    user_pin => login::users::set_pin,
    user_logout => login::users::logout,
    user_disable => login::users::disable,
    user_enable => login::users::enable,
    user_remove => login::users::remove,
    session_show => login::account::show,
    session_permissions => login::account::permitted,
    session_token => login::account::token,
    account_password => login::account::set_password,
    account_totp_key => login::account::new_totp_key,
    account_totp => login::account::set_totp,
    account_pin => login::account::set_pin,
    logout => login::account::logout,
    token_create => tokens::create,
    token_list => tokens::list,
    token_revoke => tokens::revoke,
    token_renew_admin => tokens::renew_admin,
    scim_list => scim::list,
    scim_create => scim::create,
    scim_show => scim::show,
    scim_replace => scim::replace,
    scim_patch => scim::patch,
    scim_remove => scim::remove,
    scim_config => scim::config,
    scim_schemas => scim::schemas,
    audit_export => audit::export,
    audit => audit::list,
    audit_findings => audit_findings::list,
    login => login::with_password,
    accept_invitation => login::accept_invitation,
}
