// Assigns each type of the API reference to the page of its subject. The first pattern that matches its name decides.

const deprecated = { file: "deprecated.md", title: "Deprecated names" };

const byName = [
  {
    file: "connections.md",
    title: "Connections and errors",
    names: /^(Connect|Embedded|[fF]ault)|^(Call|Deadline|Detail|Immutable)$/,
  },
  {
    file: "typing.md",
    title: "Type checking of documents and paths",
    names:
      /^(Typed|Element|Term)|Of$|^(Bound|Condition|Deeper|FieldValue|GroupedPath|Has|If|Inner|KeyPart|Literal|Named|Partition|Range|ResultName|ResultValue|Scalar|Scanning|Unknown|Unwound|ValueAt|Writing|Written)$/,
  },
  {
    file: "reads.md",
    title: "Keys, reads and watches",
    names:
      /^(Aggregate|Page|Scan|Watch)|^(Change|ChangeBatch|Fields|Filter|FragmentPlan|GetOptions|GroupSpec|Key|KeyValue|Level|LongOperation|OrderBy|RangeOptions|ReadOptions|Row|SuggestedIndex)$/,
  },
  {
    file: "writes.md",
    title: "Writes and transactions",
    names: /^(Batch|Delete|Modify|Transact|Update|Write)|^(Changes|FieldChange|RangeCheck|StepTerms)$/,
  },
  {
    file: "tables-and-indexes.md",
    title: "Tables, indexes, schemas and publications",
    names: /^(AlterTable|CheckSchema|Create|Index|KeyType|Publication|RowCheck|Table|Violation)/,
  },
  { file: "users.md", title: "Users, tenants and quotas", names: /^(Audit|Quota|Tenant)|Login|User/ },
  {
    file: "placement.md",
    title: "Nodes, fragments and moves",
    names: /^(FragmentInfo|Merge|Move|NodeInfo|PartitionInfo|Ring|Split|Survey|Verify)/,
  },
  {
    file: "monitoring.md",
    title: "Health and monitoring",
    names: /Health|^([bB]ottleneck|HotKeys|Incident|Lock|LogCoverage|Nats|Quer|Storage|Symptom)/,
  },
  {
    file: "forecasts.md",
    title: "Forecasts, events and calendars",
    names: /Forecast|^(Announced|Calendar|Expect|Preparation|Profile|SpecialDay)/,
  },
  {
    file: "plans.md",
    title: "Plans and autoscaling",
    names: /^(LoadHistory|NodeUsage|Plan|Reshape|Scaling|Sizing|StepLoads)/,
  },
  {
    file: "maintenance.md",
    title: "Backups, recovery, growth and upgrades",
    names: /Backup|^(ClusterVersion|Grow|Journal|[rR]ecovery|Resize|Restart)/,
  },
];

export const subjects = [...byName, deprecated];

export function subjectOf(name, isDeprecated) {
  const subject = isDeprecated ? deprecated : byName.find(({ names }) => names.test(name));
  if (subject === undefined) throw new Error(`the type ${name} has no subject; add it to subjects.mjs`);
  return subject;
}
