//! A lead file through the CLI: import, statuses, DNC marks and export.

use strowger_tests::cluster::Cluster;

use crate::crm::imports::{import, stored_values};

const LEADS: &str = "lead_id,status,phone_code,phone_number,last_name,country_code,alt_phone,comments
7,NEW,44,2079460000,=1+1,GBR,2079460001,
8,NEW,49,305550102,Roth,,,
9,sale,49,305550103,Lee,,,
10,HOT,49,305550104,Wang,,,
11,NA,49,305550105,Roth,,305550102,please do not call
";

#[test]
fn lead_file_is_imported_and_exported_with_results() {
    let cluster = Cluster::single("actors.toml");
    let (code, output) = import(&cluster, "list import offer --name march", LEADS);
    assert!(code == 1 && output.contains("HOT (1)"), "{output}");
    assert_eq!(stored_values(&cluster, "dnc list", "number"), "+49305550102 +49305550105");
    let (code, output) = import(&cluster, "list import offer --name march --status hot=dial", LEADS);
    assert!(code == 0 && output.contains("1 new leads, 1 duplicates"), "{output}");
    assert_eq!(stored_values(&cluster, "task list offer --state due", "number"), "+442079460000 +49305550104");

    assert_eq!(import(&cluster, "list export offer march --separator comma", "").0, 0);
    let export = std::fs::read_to_string(cluster.dir().join("list.csv")).expect("the export");
    let expected = [
        "alt_phone,comments,external_id,result,",
        "7,NEW,44,2079460000,'=1+1,GBR,2079460001,,7,new,",
        ",8,dnc,",
        ",9,finished,",
        ",10,new,",
        ",11,dnc,",
    ];
    assert_eq!(export.lines().count(), expected.len(), "{export}");
    for (line, part) in export.lines().zip(expected) {
        assert!(line.contains(part), "{export}");
    }

    let file = "phone,TCPA Consent\n+49305550177,N\n";
    let (code, output) = import(&cluster, "list import offer --name april", file);
    assert!(code == 1 && output.contains("no consent"), "{output}");
    let (code, output) = import(&cluster, "list import offer --name april --doubtful dial", file);
    assert!(code == 0 && output.contains("1 new leads"), "{output}");

    let (code, output) =
        import(&cluster, "list import offer --name march", "lead_id,status,phone_number\n7,DNC,12\n10,SALE,\n");
    assert!(code == 0 && output.contains("1 finished by status, 1 do-not-call"), "{output}");
}
