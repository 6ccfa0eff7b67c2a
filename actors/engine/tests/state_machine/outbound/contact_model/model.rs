//! A naive statement of who may be contacted: plain sets, scanned in full, with no indexes, journals or sweeps.

use std::collections::BTreeSet;

use strowger_model::command::LeadAction;

pub type Client = usize;
pub type Number = u32;
pub type List = &'static str;

/// Busy calls before a lead is exhausted.
pub const ATTEMPTS: u32 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Open,
    /// Every attempt was busy.
    Exhausted,
    /// Its last list was deleted while it was open. The account may be imported again.
    Withdrawn,
    /// Reached, sold, or finished by a file.
    Finished,
    DoNotCall,
}

#[derive(Clone, Debug)]
pub struct Lead {
    pub client: Client,
    pub account: u32,
    /// The numbers to dial, the primary first.
    pub numbers: Vec<Number>,
    /// Those, and its former numbers.
    pub known: BTreeSet<Number>,
    pub lists: BTreeSet<List>,
    pub status: Status,
    pub is_sold: bool,
    tries: u32,
    /// The serial number of its last call.
    last_call: Option<u32>,
}

/// A row of a client's file.
pub struct Row {
    pub account: u32,
    pub numbers: Vec<Number>,
    pub action: LeadAction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Sale,
    DoNotCall,
    /// An outcome without a rule.
    Question,
}

#[derive(Debug, Default)]
pub struct Model {
    pub has_own_dnc: [bool; 2],
    /// Oldest first.
    pub leads: Vec<Lead>,
    /// Within a client, no two customers share a number.
    pub customers: Vec<(Client, BTreeSet<Number>)>,
    /// `None` is the global list.
    pub dnc: BTreeSet<(Option<Client>, Number)>,
    pub paused: BTreeSet<(Client, List)>,
    calls: u32,
}

impl Model {
    pub fn dnc_list(&self, client: Option<Client>) -> Option<Client> {
        client.filter(|client| self.has_own_dnc[*client])
    }

    fn is_listed<'n>(&self, client: Client, numbers: impl IntoIterator<Item = &'n Number>) -> bool {
        numbers.into_iter().any(|number| [None, Some(client)].iter().any(|list| self.dnc.contains(&(*list, *number))))
    }

    fn list(&mut self, client: Option<Client>, numbers: BTreeSet<Number>) {
        let list = self.dnc_list(client);
        self.dnc.extend(numbers.into_iter().map(|number| (list, number)));
    }

    pub fn customer(&self, client: Client, number: Number) -> Option<usize> {
        self.customers.iter().position(|(owner, numbers)| *owner == client && numbers.contains(&number))
    }

    fn leads_where(&self, is_selected: impl Fn(&Lead) -> bool) -> Vec<usize> {
        (0..self.leads.len()).filter(|index| is_selected(&self.leads[*index])).collect()
    }

    /// The numbers of a lead's person. Other accounts belong to other people, even in one household.
    fn person_of_lead(&self, lead: &Lead) -> BTreeSet<Number> {
        let customers = lead.known.iter().filter_map(|number| self.customer(lead.client, *number));
        let own = self.leads.iter().filter(|other| (other.client, other.account) == (lead.client, lead.account));
        customers
            .flat_map(|index| &self.customers[index].1)
            .chain(own.flat_map(|other| &other.known))
            .copied()
            .collect()
    }

    pub fn is_blocked(&self, lead: &Lead) -> bool {
        self.is_listed(lead.client, &self.person_of_lead(lead))
    }

    pub fn is_callable(&self, lead: &Lead) -> bool {
        lead.status == Status::Open
            && lead.lists.iter().any(|list| !self.paused.contains(&(lead.client, list)))
            && !self.is_blocked(lead)
    }

    pub fn import(&mut self, client: Client, list: List, row: &Row) {
        let own = self.leads_where(|lead| (lead.client, lead.account) == (client, row.account));
        if row.action == LeadAction::DoNotCall {
            let known = own.iter().flat_map(|index| &self.leads[*index].known);
            self.list(Some(client), known.chain(&row.numbers).copied().collect());
        }
        let status = match row.action {
            LeadAction::Finish => Status::Finished,
            _ if self.is_listed(client, &row.numbers) => Status::DoNotCall,
            _ => Status::Open,
        };
        let is_new = match status {
            Status::Open => own.iter().all(|index| self.leads[*index].status == Status::Withdrawn),
            _ => own.is_empty(),
        };
        if is_new {
            let (numbers, known) = (row.numbers.clone(), row.numbers.iter().copied().collect());
            let (account, lists, last_call) = (row.account, [list].into(), None);
            self.leads.push(Lead {
                client,
                account,
                numbers,
                known,
                lists,
                status,
                is_sold: false,
                tries: 0,
                last_call,
            });
        } else if status == Status::Open {
            self.update(&own, list, row);
        } else {
            for index in own {
                let lead = &mut self.leads[index];
                if lead.status != Status::DoNotCall || status == Status::DoNotCall {
                    lead.status = status;
                    lead.known.extend(&row.numbers);
                }
            }
        }
    }

    /// Applies a callable row to the account's existing leads.
    fn update(&mut self, own: &[usize], list: List, row: &Row) {
        let leads = || own.iter().rev().map(|index| (*index, &self.leads[*index]));
        if leads().any(|(_, lead)| lead.status == Status::DoNotCall && self.is_listed(lead.client, &lead.known)) {
            return;
        }
        let is_finished = leads().any(|(_, lead)| matches!(lead.status, Status::Finished | Status::DoNotCall));
        let open = leads().find(|(_, lead)| lead.status == Status::Open);
        let current = open.or_else(|| leads().find(|(_, lead)| lead.status != Status::Withdrawn));
        let index = current.expect("the account has a lead").0;
        let lead = &mut self.leads[index];
        let has_untried_number = row.numbers.iter().any(|number| !lead.known.contains(number));
        if lead.status == Status::Exhausted && has_untried_number && !is_finished && !lead.lists.is_empty() {
            lead.status = Status::Open;
        }
        if lead.status == Status::Open {
            lead.lists.insert(list);
            if lead.numbers != row.numbers {
                lead.tries = 0;
            }
        }
        if lead.lists.contains(list) {
            lead.numbers.clone_from(&row.numbers);
            lead.known.extend(&row.numbers);
        }
    }

    /// A campaign call; without an outcome, the callee is busy.
    pub fn dial(&mut self, index: usize, outcome: Option<Outcome>) {
        self.calls += 1;
        let lead = &mut self.leads[index];
        lead.last_call = Some(self.calls);
        lead.tries += 1;
        lead.is_sold |= outcome == Some(Outcome::Sale);
        lead.status = match outcome {
            None if lead.tries < ATTEMPTS => Status::Open,
            None => Status::Exhausted,
            Some(Outcome::Sale | Outcome::Question) => Status::Finished,
            Some(Outcome::DoNotCall) => Status::DoNotCall,
        };
        if outcome == Some(Outcome::DoNotCall) {
            let lead = &self.leads[index];
            self.list(Some(lead.client), self.person_of_lead(lead));
        }
    }

    /// A returned call to a client's queue, or a manual call, which has no client.
    pub fn contact(&mut self, client: Option<Client>, (number, customer): (Number, Option<usize>), outcome: Outcome) {
        let direct = customer.map_or_else(|| [number].into(), |customer| self.customers[customer].1.clone());
        let found =
            self.leads_where(|lead| client.is_none_or(|c| lead.client == c) && !lead.known.is_disjoint(&direct));
        let leads = || found.iter().map(|index| &self.leads[*index]);
        let is_one_client = BTreeSet::from_iter(leads().map(|lead| lead.client)).len() == 1;
        match outcome {
            Outcome::DoNotCall => {
                self.list(client, leads().flat_map(|lead| &lead.known).chain(&direct).copied().collect())
            }
            Outcome::Sale if is_one_client => {
                // An open lead first, then the one called last, then the oldest.
                let rank = |lead: &Lead| (lead.status == Status::Open, lead.last_call);
                let likeliest = found.iter().rev().max_by_key(|index| rank(&self.leads[**index]));
                let lead = &mut self.leads[*likeliest.expect("a lead")];
                lead.is_sold = true;
                if lead.status != Status::DoNotCall {
                    lead.status = Status::Finished;
                }
            }
            Outcome::Sale | Outcome::Question => {}
        }
    }

    pub fn merge(&mut self, from: usize, into: usize) {
        let numbers = &self.customers[from].1 | &self.customers[into].1;
        for list in [None, Some(0), Some(1)] {
            if numbers.iter().any(|number| self.dnc.contains(&(list, *number))) {
                self.dnc.extend(numbers.iter().map(|number| (list, *number)));
            }
        }
        self.customers[into].1 = numbers;
        self.customers.remove(from);
    }

    /// Erases a client's customer, or a number that no customer has. DNC entries stay.
    pub fn erase(&mut self, client: Option<Client>, numbers: &BTreeSet<Number>) {
        let is_covered = |owner: Client| client.is_none_or(|client| client == owner);
        self.customers.retain(|(owner, theirs)| !is_covered(*owner) || theirs != numbers);
        self.leads.retain(|lead| !is_covered(lead.client) || lead.known.is_disjoint(numbers));
    }

    /// Reopens the leads of a list whose last call was busy.
    pub fn recycle(&mut self, client: Client, list: List) {
        let was_busy =
            |lead: &Lead| matches!(lead.status, Status::Open | Status::Exhausted) && lead.last_call.is_some();
        let is_member = |lead: &Lead| lead.client == client && lead.lists.contains(list);
        for index in self.leads_where(|lead| is_member(lead) && was_busy(lead) && !self.is_blocked(lead)) {
            (self.leads[index].status, self.leads[index].tries) = (Status::Open, 0);
        }
    }

    pub fn delete_list(&mut self, client: Client, list: List) {
        self.paused.remove(&(client, list));
        self.leads.retain_mut(|lead| {
            if lead.client == client && lead.lists.remove(list) && lead.lists.is_empty() && lead.status == Status::Open
            {
                lead.status = Status::Withdrawn;
                return lead.last_call.is_some();
            }
            true
        });
    }
}
