//! Parsing of `queue_log` and `Master.csv`; both yield one call per queue entry.

use super::CallResult::{Abandoned, Answered};
use super::*;

const QUEUE_LOG: &str = "1800000000|NONE|NONE|NONE|QUEUESTART|
1800000005|x|sales|PJSIP/1001|ADDMEMBER|
1800000010|1.1|sales|NONE|ENTERQUEUE||555|1
1800000020|1.2|sales|NONE|ENTERQUEUE||556|2
1800000030|1.1|sales|PJSIP/1001|CONNECT|20|1.3|2
1800000060|1.2|sales|NONE|ABANDON|1|2|40
1800000090|1.1|sales|PJSIP/1001|COMPLETECALLER|20|60|1
1800000095|NONE|sales|PJSIP/1001|PAUSE|lunch
";

const MASTER: &str = r#""","555","s","in","""Li, A"" <555>","SIP/t-1","SIP/2-2","Queue","sales,t","2027-01-15 08:00:10",,"",15,0,"NO ANSWER","BILLING"
"","556","s","in","556","SIP/t-3","","Queue","sales,t","2027-01-15 08:00:20","","",40,40,"ANSWERED","BILLING"
"","555","s","in","""Li, A"" <555>","SIP/t-1","SIP/1-4","Queue","sales,t","2027-01-15 08:00:25","","",65,60,"ANSWERED","BILLING"
"","1","2","office","1","SIP/1-5","SIP/2-6","Dial","SIP/2","2027-01-15 08:05:00","","",9,5,"ANSWERED","BILLING"
"#;

fn read(text: &str) -> Result<Option<CallLog>, Error> {
    CallLog::read(&Source::from(text.as_bytes()), &Options::default(), &TimeZone::UTC)
}

#[test]
fn queue_log_and_cdrs_give_the_same_calls() {
    let [log, cdrs] = [QUEUE_LOG, MASTER].map(|text| read(text).expect("valid").expect("a log"));
    let calls: Vec<_> = log.calls.iter().map(|call| (call.result, call.wait_s, call.talk_s)).collect();
    assert_eq!(calls, [(Answered, Some(20), Some(60)), (Abandoned, Some(40), None)]);
    assert_eq!(log.calls, cdrs.calls);
    let (_, from, to) = &log.presence[0];
    assert_eq!(to.as_second() - from.as_second(), 90);
    let points: Vec<_> = cdrs.series(None, None).points().collect();
    assert_eq!(points, [(jiff::civil::date(2027, 1, 15).at(8, 0, 0, 0), 2.0)]);
}

#[test]
fn other_formats_are_ignored_and_corrupt_lines_reported() {
    assert!(read("start,calls\n2027-01-15 08:00,3\n").expect("valid").is_none());
    for (text, line) in [(QUEUE_LOG, 9), (MASTER, 5)] {
        assert_eq!(read(&format!("{text}18000")).expect_err("damaged").line, Some(line));
    }
}

#[test]
fn logs_saved_by_editors_and_spreadsheets_give_the_same_calls() {
    let header = "accountcode,src,dst,dcontext,clid,channel,dstchannel,Last App,lastdata,calldate,answer,end,\
        duration,billsec,disposition,amaflags\n";
    let expected = read(QUEUE_LOG).expect("valid").expect("a log").calls;
    for text in [
        QUEUE_LOG.replace('\n', "\r"),
        format!("CONNECT|3\n{QUEUE_LOG}"),
        MASTER.replace('\n', "\r"),
        MASTER.replace("Li, A", "Li,\nA"),
        MASTER.replace("2027-01-15", "1/15/2027"),
        format!("Calls in January\n{MASTER},,,,\n"),
        format!("sep=;\n{header}{MASTER}{header}")
            .replace(',', ";")
            .replace(";t", ",t")
            .replace("2027-01-15", "15.01.2027"),
    ] {
        assert_eq!(read(&text).expect(&text).expect(&text).calls, expected, "{text}");
    }
    let error = read(&MASTER.replace("2027-01-15", "1/2/2027")).expect_err("ambiguous");
    assert!(error.next.contains("--date-order"), "{error}");
    let error = read(&MASTER.replace(",65,", ",1.265,")).expect_err("ambiguous");
    assert!(error.next.contains("--decimal"), "{error}");
}

#[test]
fn rotated_logs_may_overlap_and_be_in_any_order() {
    let log = |text: &str| read(text).expect("valid").expect("a log");
    let (older, newer) = QUEUE_LOG.split_at(QUEUE_LOG.find("1800000030").expect("a line"));
    for text in [format!("{newer}{older}"), format!("{older}{QUEUE_LOG}"), QUEUE_LOG.repeat(2)] {
        assert_eq!(log(&text).calls, log(QUEUE_LOG).calls);
        assert_eq!(log(&text).presence, log(QUEUE_LOG).presence);
    }
    let two_days = format!("{MASTER}{}", MASTER.replace("01-15", "01-16"));
    assert_eq!(log(&two_days).calls.len(), 4);
    assert_eq!(log(&two_days.repeat(2)).calls, log(&two_days).calls);
}

#[test]
fn single_queue_series_spans_whole_log() {
    let text = format!("{QUEUE_LOG}1800001900|2.1|help|NONE|ENTERQUEUE||557|1\n");
    let log = read(&text).expect("valid").expect("a log");
    let calls: Vec<f64> = log.series(None, Some("sales")).points().map(|(_, calls)| calls).collect();
    assert_eq!(calls, [2.0, 0.0]);
    assert_eq!(log.require_queue("x").expect_err("unknown").next, "use one of: help, sales");
}
