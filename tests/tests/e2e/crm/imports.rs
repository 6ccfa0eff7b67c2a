//! Imports through the CLI, with the stored values read back.

use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;

/// Imports `text` as `list.csv`, and returns the exit code and all output.
pub(crate) fn import(cluster: &Cluster, command: &str, text: &str) -> (i32, String) {
    let path = cluster.dir().join("list.csv");
    std::fs::write(&path, text).expect("a temporary directory");
    let (code, out, err) = binaries::run(cluster.client().args(command.split(' ')).arg(path));
    (code, out + &err)
}

fn rejected_rows(cluster: &Cluster) -> String {
    std::fs::read_to_string(cluster.dir().join("list.csv.rejected.csv")).unwrap_or_default()
}

/// One field of every item of a list, sorted and joined.
pub(crate) fn stored_values(cluster: &Cluster, command: &str, field: &str) -> String {
    let items = cluster.command_list(&Vec::from_iter(command.split(' ')));
    let mut values: Vec<&str> = items.iter().filter_map(|item| item[field].as_str()).collect();
    values.sort_unstable();
    values.join(" ")
}

#[test]
fn dnc_import_stores_every_number_or_fails() {
    let cluster = Cluster::single("actors.toml");
    let (first, both) = ("+49305550101", "+49305550101 +49405550102");
    for (text, expected, exit) in [
        ("Account,Phone,Mobile\r30412877,+49 030 5550101,040 5550102\r", both, 0),
        ("030 5550101; 040 5550102", both, 0),
        ("Who,Reach at\nIda,030 5550101\nBob,040 5550102", both, 0),
        ("030,5550101\n040,5550102", both, 0),
        ("number,why\n030 5550101,\"letter\n040 5550102,x", both, 0),
        ("number\n030 5550101\nsoon\n040 5550102", both, 1),
        ("number,note\n030 5550101,also on 040 5550102", first, 1),
        ("Phone,Account Phone\n030 5550101,405550102", first, 1),
        ("Sent by 040 5550102\nnumber\n030 5550101", first, 1),
    ] {
        assert_eq!(import(&cluster, "dnc import --dry-run", text).0, exit, "{text}");
        assert_eq!(stored_values(&cluster, "dnc list", "number"), "");
        let (code, output) = import(&cluster, "dnc import", text);
        assert_eq!(
            (code, stored_values(&cluster, "dnc list", "number").as_str()),
            (exit, expected),
            "{text}\n{output}"
        );
        for number in expected.split(' ') {
            assert_eq!(cluster.command(&["dnc", "remove", number]).0, 0);
        }
    }
}

#[test]
fn only_phone_columns_become_tasks() {
    let cluster = Cluster::single("actors.toml");
    let unknown = "Account,Reach\n30412877,030 5550101\n";
    let (code, output) = import(&cluster, "task import offer", unknown);
    assert!(code != 0 && output.contains("--map"), "{output}");
    assert_eq!(import(&cluster, "task import offer --map Reach=number --dry-run", unknown).0, 0);
    assert_eq!(stored_values(&cluster, "task list offer", "number"), "");
    assert_eq!(import(&cluster, "task import offer --map Reach=number", unknown).0, 0);
    assert_eq!(import(&cluster, "task import offer", "030 5550102\n").0, 0);

    assert_eq!(import(&cluster, "customer import", "id,phone\n1,030 5550199").0, 0);
    let leads = "ID,status,phone_code,phone_number\n1,NEW,44,2079460000\n2,DNC,49,305550103\n";
    assert_eq!(import(&cluster, "task import offer", leads).0, 1);
    assert_eq!(stored_values(&cluster, "task list offer", "number"), "+442079460000 +49305550101 +49305550102");
    assert_eq!(stored_values(&cluster, "task list offer", "customer"), "", "a row number is not a customer id");
}

#[test]
fn customer_import_rejects_bad_rows_and_honours_the_dnc_flag() {
    let cluster = Cluster::single("actors.toml");
    let text =
        "Name,Phone,DoNotCall\n=1+1,030 5550101,true\nRoth,Ida,030 5550102,false\nBob,3.05E+08,\n=1+1,0305550101,\n";
    let (code, output) = import(&cluster, "customer import --dry-run", text);
    assert!(
        code == 1 && output.contains("4 rows, 1 valid, 3 rejected") && output.contains("Phone -> number"),
        "{output}"
    );
    assert_eq!(
        stored_values(&cluster, "customer list", "name")
            + &stored_values(&cluster, "dnc list", "number")
            + &rejected_rows(&cluster),
        ""
    );

    assert_eq!(import(&cluster, "customer import", text).0, 1);
    assert_eq!(stored_values(&cluster, "dnc list", "number"), "+49305550101");
    let corrected = rejected_rows(&cluster).replace("Roth,Ida", "Ida Roth").replace("3.05E+08", "030 5550103");
    let (code, output) = import(&cluster, "customer import", &corrected);
    assert_eq!((code, rejected_rows(&cluster).as_str()), (0, ""), "{output}");
    assert_eq!(stored_values(&cluster, "customer list", "name"), "=1+1 Bob Ida Roth");
    let (_, csv, _) = cluster.command(&["--output", "csv", "customer", "list"]);
    assert!(csv.contains(",'=1+1,") && csv.contains(",+49305550101"), "{csv}");
}
