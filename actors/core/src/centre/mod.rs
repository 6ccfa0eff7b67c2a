//! The contact-centre state: who waits, which agent is free, who was offered which call, which
//! phone is registered where, and which node holds which service address.

pub mod address;
pub mod agent;
pub mod alarm;
pub mod archive;
pub mod assignment;
pub mod ban;
pub mod callback;
pub mod campaign;
pub mod case_sum;
pub mod condition;
pub mod contact;
pub mod counted;
pub mod dead_letter;
pub mod dispatch;
pub mod estimator;
pub mod explanation;
pub mod faq;
pub mod figure;
pub mod forwarding;
pub mod hindrance;
pub mod host;
pub mod line;
pub mod orphaned_leg;
pub mod phone;
pub mod place;
pub mod progress;
pub mod registration;
pub mod removed;
pub mod spending;
pub mod subscription;
pub mod trunk;
pub mod unreached;
pub mod usage;
pub mod workplace;
