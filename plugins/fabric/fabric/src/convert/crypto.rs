//! Reads the organizations, nodes and users in `crypto-config.yaml`, from which cryptogen creates keys and certificates.

use chain_plugin_sdk::Diagnostics;

use super::label::label;
use super::notes::Notes;
use super::place::Place;
use super::template::render;

/// The maximum number of nodes, and of users, in one organization.
const MOST: u64 = 1000;
/// The maximum number of nodes in all organizations.
const MOST_NODES: usize = 10_000;
/// The maximum number of additional names in a certificate.
const MOST_NAMES: usize = 100;

/// A node in `crypto-config.yaml`.
#[derive(Debug, Clone)]
pub struct Member {
    /// The host name without the domain.
    pub hostname: String,
    /// The common name in the node's certificates.
    pub common_name: String,
    /// Additional subject alternative names.
    pub sans: Vec<String>,
}

/// An organization in `crypto-config.yaml`.
#[derive(Debug)]
pub struct CryptoOrg<'a> {
    /// The location in the file.
    pub place: Place<'a>,
    /// Whether the organization's nodes are orderers.
    pub ordering: bool,
    /// The value of `Name`.
    pub name: String,
    /// The domain as it appears in certificates.
    pub domain: String,
    /// The domain converted to a DNS label.
    pub namespace: String,
    /// Whether certificates encode roles as organizational units (node OUs).
    pub node_ous: bool,
    /// The orderers or peers.
    pub members: Vec<Member>,
    /// The number of users besides Admin.
    pub users: u64,
    /// The country, province and locality in the organization's certificates.
    pub subject: [Option<String>; 3],
}

/// Reads the organizations in a file, ordering organizations first.
pub fn read<'a>(root: &Place<'a>, notes: &mut Notes) -> Result<Vec<CryptoOrg<'a>>, Diagnostics> {
    let mut orgs = Vec::new();
    let mut count = 0usize;
    for (key, ordering) in [("OrdererOrgs", true), ("PeerOrgs", false)] {
        for place in notes.list(root, key)? {
            notes.is_map(&place)?;
            let org = org(&place, ordering, notes)?;
            count = count.saturating_add(org.members.len());
            if count > MOST_NODES {
                let message = format!("too many nodes: the limit is {MOST_NODES}");
                return Err(notes.refuse(&place, &message, ""));
            }
            orgs.push(org);
        }
    }
    Ok(orgs)
}

fn org<'a>(
    place: &Place<'a>,
    ordering: bool,
    notes: &mut Notes,
) -> Result<CryptoOrg<'a>, Diagnostics> {
    let Some((domain, _)) = notes.text(place, "Domain")? else {
        return Err(notes.refuse(place, "the organization has no Domain", ""));
    };
    let name = notes.text(place, "Name")?.map_or(domain, |(name, _)| name);
    let namespace = label(domain, "org");
    let domain = in_ascii(domain);
    let node_ous = notes.boolean(place, "EnableNodeOUs")?.unwrap_or(false);
    let subject = authority(place, notes)?;
    let users = notes.map(place, "Users")?;
    if let Some(users) = &users {
        check_algorithm(users, notes)?;
    }
    let users = match users {
        Some(users) if ordering => {
            let reason =
                "ignored: an ordering organization has only its Admin user, as with cryptogen";
            notes.ignore(
                &users,
                reason,
                "to add users, set `users` on the organization",
            );
            0
        }
        Some(users) => notes
            .number(&users, "Count", MOST)?
            .map_or(0, |(count, _)| count),
        None => 0,
    };
    Ok(CryptoOrg {
        place: place.clone(),
        ordering,
        name: name.to_owned(),
        node_ous,
        members: members(place, &domain, ordering, notes)?,
        domain,
        namespace,
        users,
        subject,
    })
}

/// Converts a host name to the ASCII form that certificates and DNS use.
pub fn in_ascii(host: &str) -> String {
    let written = plugin_names::domain(host).unwrap_or_else(|| plugin_names::label(host));
    written.into_owned()
}

/// Warns if `PublicKeyAlgorithm` is not ECDSA, the only supported algorithm. Since Fabric 3.0, this key can appear in `CA`, `Template`,
/// `Users` and each entry of `Specs`.
fn check_algorithm(of: &Place<'_>, notes: &mut Notes) -> Result<(), Diagnostics> {
    if let Some((algorithm, at)) = notes.text(of, "PublicKeyAlgorithm")?
        && !algorithm.eq_ignore_ascii_case("ecdsa")
    {
        notes.ignore(&at, "ignored: keys are always ECDSA P-256", "");
    }
    Ok(())
}

/// Reads the CA's country, province and locality, which all of the organization's certificates inherit. Other fields have no effect.
fn authority(place: &Place<'_>, notes: &mut Notes) -> Result<[Option<String>; 3], Diagnostics> {
    let Some(ca) = notes.map(place, "CA")? else {
        return Ok([None, None, None]);
    };
    check_algorithm(&ca, notes)?;
    if let Some((hostname, at)) = notes.text(&ca, "Hostname")?
        && hostname != "ca"
    {
        let reason = "ignored: the CAs of a domain are named ca.DOMAIN and tlsca.DOMAIN";
        notes.ignore(&at, reason, "");
    }
    for key in [
        "CommonName",
        "OrganizationalUnit",
        "StreetAddress",
        "PostalCode",
    ] {
        if let Some(at) = notes.take(&ca, key) {
            let reason = "ignored: a CA subject supports only Country, Province and Locality";
            notes.ignore(&at, reason, "");
        }
    }
    if let Some(at) = notes.take(&ca, "SANS") {
        let reason = "ignored: a CA certificate has no host names";
        notes.ignore(&at, reason, "");
    }
    let mut said = |key: &str| -> Result<Option<String>, Diagnostics> {
        Ok(notes.text(&ca, key)?.map(|(text, _)| text.to_owned()))
    };
    Ok([said("Country")?, said("Province")?, said("Locality")?])
}

/// Reads the nodes in cryptogen's order: the entries of `Specs`, then the nodes that `Template` generates.
fn members(
    place: &Place<'_>,
    domain: &str,
    ordering: bool,
    notes: &mut Notes,
) -> Result<Vec<Member>, Diagnostics> {
    let mut members: Vec<Member> = Vec::new();
    for spec in notes.list(place, "Specs")? {
        notes.is_map(&spec)?;
        check_algorithm(&spec, notes)?;
        for key in [
            "Country",
            "Province",
            "Locality",
            "OrganizationalUnit",
            "StreetAddress",
            "PostalCode",
        ] {
            if let Some(at) = notes.take(&spec, key) {
                let reason =
                    "ignored: node certificates use the location of their CA, as with cryptogen";
                notes.ignore(&at, reason, "");
            }
        }
        let hostname = notes.text(&spec, "Hostname")?.map(|(name, _)| name);
        let common_name = notes.text(&spec, "CommonName")?;
        let Some(hostname) = hostname.or_else(|| {
            let (name, _) = common_name.as_ref()?;
            name.split('.').next()
        }) else {
            return Err(notes.refuse(&spec, "the node has no Hostname", ""));
        };
        let sans = names(&spec, notes)?;
        let common_name = common_name.map(|(name, _)| name);
        let member = member(hostname, common_name, domain, &sans)
            .map_err(|why| notes.refuse(&spec, &why, ""))?;
        push(&mut members, member, &spec, notes);
    }
    let Some(template) = notes.map(place, "Template")? else {
        return Ok(members);
    };
    check_algorithm(&template, notes)?;
    let number = |key: &str, most: u64, notes: &mut Notes| {
        Ok::<u64, Diagnostics>(
            notes
                .number(&template, key, most)?
                .map_or(0, |found| found.0),
        )
    };
    let count = number("Count", MOST, notes)?;
    let start = number("Start", u64::from(u32::MAX), notes)?;
    let pattern = notes.text(&template, "Hostname")?;
    let pattern = pattern.map_or("{{.Prefix}}{{.Index}}", |(text, _)| text);
    let sans = names(&template, notes)?;
    let prefix = if ordering { "orderer" } else { "peer" };
    for n in 0..count {
        let index = start.saturating_add(n).to_string();
        let variables = [("Prefix", prefix), ("Index", &index), ("Domain", domain)];
        let made = render(pattern, &variables)
            .and_then(|hostname| member(&hostname, None, domain, &sans))
            .map_err(|why| notes.refuse(&template, &why, ""))?;
        push(&mut members, made, &template, notes);
    }
    Ok(members)
}

fn names<'a>(at: &Place<'a>, notes: &mut Notes) -> Result<Vec<&'a str>, Diagnostics> {
    let all = notes.words(at, "SANS")?;
    if all.len() > MOST_NAMES {
        let message = format!("SANS: expected at most {MOST_NAMES} names");
        return Err(notes.refuse(at, &message, ""));
    }
    Ok(all.into_iter().map(|(name, _)| name).collect())
}

fn member(
    hostname: &str,
    common_name: Option<&str>,
    domain: &str,
    sans: &[&str],
) -> Result<Member, String> {
    let variables = [("Hostname", hostname), ("Domain", domain)];
    let pattern = common_name.unwrap_or("{{.Hostname}}.{{.Domain}}");
    let common_name = render(pattern, &variables)?;
    let [first, second] = variables;
    let variables = [first, second, ("CommonName", common_name.as_str())];
    let sans = sans
        .iter()
        .map(|san| render(san, &variables).map(|san| in_ascii(&san)))
        .collect::<Result<_, _>>()?;
    Ok(Member {
        hostname: hostname.to_owned(),
        sans,
        common_name: in_ascii(&common_name),
    })
}

fn push(members: &mut Vec<Member>, member: Member, at: &Place<'_>, notes: &mut Notes) {
    if members
        .iter()
        .any(|existing| existing.hostname == member.hostname)
    {
        let reason = format!("{} is listed twice and becomes one node", member.hostname);
        notes.warn(at, &reason, "");
    } else {
        members.push(member);
    }
}
