//! `strowger task import`: a campaign's call list. A column is dialled only if it certainly holds phone numbers.

use serde_json::json;
use strowger_api::{
    Campaign, CustomerReject, ImportCheck, TaskLine, TaskUpload, TasksImported, ops,
};
use strowger_table::{CellFormat, Error, Field, Locale, Row, Schema, Table, cell, crm};

use crate::cli::Session;
use crate::cli::reject_file::Rejects;
use crate::cli::table::{self, NotationArgs, TableArgs};
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};

/// Adds the rows to the campaign. People who were already reached need `recycle`.
pub fn run(
    session: &Session,
    campaign: &str,
    args: &TableArgs,
    notation: &NotationArgs,
    recycle: bool,
) -> Result<Exit, Failure> {
    let options = args.options(session, notation)?;
    let Campaign { fields, .. } = session.client.call(ops::campaign_show(campaign))?;
    let mut table = args.open(&schema(&fields), &options)?;
    find_numbers(&mut table).map_err(|error| args.failure(error))?;
    table::report(&table);
    let (mut total, mut rejects, mut with_spare) =
        (TasksImported::default(), Rejects::new(args, &table), 0);
    args.each_batch(&table, |rows| {
        let (mut tasks, mut failed) = (Vec::new(), Vec::new());
        for row in rows {
            with_spare += u64::from(
                table
                    .values(row, "number")
                    .flat_map(cell::split_phones)
                    .count()
                    > 1,
            );
            match task(&table, row, &options.locale, &fields) {
                Ok(task) => tasks.push(task),
                Err(reason) => failed.push(CustomerReject {
                    line: row.line,
                    reason,
                }),
            }
        }
        if args.dry_run {
            failed.extend(table::check(
                session,
                &ImportCheck {
                    target: campaign.to_owned(),
                    tasks,
                    ..ImportCheck::default()
                },
            )?);
        } else {
            let taken: TasksImported = table::send(
                session,
                &ops::task_import(campaign),
                &TaskUpload {
                    rows: tasks,
                    recycle,
                },
            )?;
            (total.made, total.known) = (total.made + taken.made, total.known + taken.known);
            total.reached += taken.reached;
            failed.extend(taken.rejects);
        }
        rejects.add_listed(rows, &failed);
        if session.output != Output::Table {
            failed.sort_by_key(|reject| reject.line);
            total.rejects.extend(failed);
        }
        Ok(())
    })?;
    if with_spare > 0 {
        eprintln!(
            "warning: only the first number of a row is called (rows with several: {with_spare})"
        );
    }
    if args.dry_run {
        return table::end_dry_run(session, &table, rejects);
    }
    print_totals(session, &table, &total, rejects)
}

fn print_totals(
    session: &Session,
    table: &Table,
    total: &TasksImported,
    rejects: Rejects,
) -> Result<Exit, Failure> {
    if total.reached > 0 {
        eprintln!(
            "warning: skipped people who were already reached (rows: {}); use --recycle to contact them again",
            total.reached
        );
    }
    match session.output {
        Output::Table => session.print(&format!(
            "{} new tasks, {} duplicates, {} rejected, {} already reached\n",
            total.made,
            total.known,
            rejects.count(),
            total.reached
        )),
        Output::Json | Output::Csv => {
            table::print_result(session, table, &shape::TASKS_TAKEN, json!(total))
        }
    }?;
    rejects.finish()
}

fn schema(variables: &[String]) -> Schema {
    let variables = variables.iter().map(|name| match name.as_str() {
        "name" => Field::new(name, "fullname customername 姓名"),
        "email" => Field::new(name, "mail emailaddress emailadresse 邮箱 电子邮件"),
        "appointment" => {
            Field::new(name, "appointmenttime termin 预约时间").with_format(CellFormat::Date)
        }
        _ => Field::new(name, ""),
    });
    let fields = [
        crm::phone_field(),
        Field::new("customer", crm::CUSTOMER_ID),
        Field::new("id", "nr 编号"),
        Field::new("due", "duedate termin").with_format(CellFormat::Date),
        Field::new("agent", ""),
        Field::new("why", "reason comments comment notes note"),
        Field::new("do_not_call", crm::DO_NOT_CALL).repeated(),
        Field::new("status", ""),
    ];
    Schema::new(variables.chain(fields).chain(crm::prefix_fields()))
}

/// Without headings, takes the only column that has phone numbers.
fn find_numbers(table: &mut Table) -> Result<(), Error> {
    if table.has("email") {
        return Ok(());
    }
    if !table.has("number")
        && table
            .columns
            .iter()
            .all(|column| column.heading.starts_with("column "))
    {
        let mut has_phones = vec![table.columns.len() == 1; table.columns.len()];
        for row in table.rows() {
            has_phones
                .iter_mut()
                .zip(&row?.cells)
                .for_each(|(found, text)| *found |= cell::is_phone(text));
        }
        let candidates = table
            .columns
            .iter_mut()
            .zip(has_phones)
            .filter(|(column, found)| *found && !column.is_mapped);
        if let [(only, _)] = &mut candidates.collect::<Vec<_>>()[..] {
            only.field = Some("number".to_owned());
        }
    }
    table.require(&["number", "customer", "id"])
}

fn task(
    table: &Table,
    row: &Row,
    locale: &Locale,
    variables: &[String],
) -> Result<TaskLine, String> {
    if let Some(error) = &row.error {
        return Err(error.clone());
    }
    let value = |field| table.value(row, field);
    // VICIdial marks such leads with the statuses DNC, DNCL and DNCC.
    if table.values(row, "do_not_call").any(crm::is_flagged)
        || value("status").is_some_and(|status| status.starts_with("DNC"))
    {
        return Err("the row is marked do-not-call".to_owned());
    }
    let number = table
        .values(row, "number")
        .flat_map(cell::split_phones)
        .next();
    let owned = |field| value(field).map(str::to_owned);
    Ok(TaskLine {
        line: row.line,
        // Beside a phone column, `id` may be a row number, and must never choose whom to call.
        customer: owned("customer")
            .or_else(|| owned("id").filter(|_| !table.has("number") && !table.has("email"))),
        id: owned("id"),
        number: number.map(|number| {
            crm::with_prefixes(&number, value("country_code"), value("area_code"), locale)
        }),
        due: owned("due"),
        agent: owned("agent"),
        why: owned("why"),
        data: variables
            .iter()
            .filter_map(|name| Some((name.clone(), table.value(row, name)?.to_owned())))
            .collect(),
    })
}
