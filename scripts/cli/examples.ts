// Examples shown in the help of each command. A test checks that every command has some.

import type { Command } from "commander";

/** Keyed by command path. */
export const examples: Readonly<Record<string, readonly string[]>> = {
  table: ["foreshard table create users --fragments 8", "foreshard table list"],
  "table create": [
    "foreshard table create users                                  16 fragments by hash, keys are text",
    "foreshard table create load --range --key string,date         in key order: a series and a time",
    "foreshard table create scores --range --split m --replicas 2  two fragments, split at m",
  ],
  "table list": ["foreshard table list", "foreshard table list --json"],
  "table describe": ["foreshard table describe users"],
  "table alter": [
    "foreshard table alter sessions --ttl 1h",
    "foreshard table alter users --replicas 5 --ttl none",
    "foreshard table alter listings --schema schema.json",
  ],
  "table check": ["foreshard table check listings"],
  "table drop": ["foreshard table drop users --yes"],
  "index create": [
    "foreshard index create users by-mail email                 look-ups by one field",
    "foreshard index create orders by-day state,day             by state, then by day",
    "foreshard index create members by-mail email --unique partition",
  ],
  "index list": ["foreshard index list users"],
  "index drop": ["foreshard index drop users by-mail"],
  put: [
    `foreshard put users ann '{"name": "Ann", "age": 41}'`,
    `foreshard put load '["oslo", "2026-03-01T00:00:00Z"]' '{"value": 1}'`,
  ],
  get: ["foreshard get users ann", "foreshard get users ann bob --json"],
  delete: ["foreshard delete users ann"],
  "update-range": [
    `foreshard update-range listings --where "city = Oslo" --change '{"price": {"add": 5}}' --dry-run`,
    `foreshard update-range listings --all --patch '{"legacy": null}' --id drop-legacy --rate 1000`,
  ],
  scan: [
    `foreshard scan users --where "age >= 18" --fields name`,
    `foreshard scan users --where "age >= 18" --explain`,
    "foreshard scan load --partition oslo --limit 10",
  ],
  count: ["foreshard count users", 'foreshard count users --where "age >= 18"'],
  aggregate: ["foreshard aggregate users count avg:age", "foreshard aggregate load count sum:value --by series"],
  transact: [
    `foreshard transact '[{"table": "users", "op": "put", "key": "ann", "doc": {}}, {"table": "mails", "op": "insert", "key": "a@b.c", "doc": {}}]'`,
    "foreshard transact transfer.json --request-id transfer-7",
  ],
  resize: ["foreshard resize --nodes 5", "foreshard resize --nodes 2 --machine west"],
  grow: [
    "foreshard grow --nats-servers 3 --dry-run",
    "foreshard grow --machines east=10.0.0.1,west=10.0.0.2,north=10.0.0.3",
  ],
  queries: ["foreshard queries", "foreshard queries orders --limit 5 --reset"],
  transactions: ["foreshard transactions", "foreshard transactions accounts --held 1s --json"],
  "changes publish": ["foreshard changes publish users --past", "foreshard changes publish orders --before"],
  "changes stop": ["foreshard changes stop users"],
  "changes list": ["foreshard changes list"],
  "quota set": ["foreshard quota set acme --rate 500 --rows 1M --bytes 2GiB --keys 'orders:acme/*'"],
  "quota list": ["foreshard quota list"],
  "quota remove": ["foreshard quota remove acme"],
  watch: ["foreshard watch users", "foreshard watch users | head -n 5"],
  import: [
    "foreshard import load series.csv --key series,timestamp --types value:number",
    "foreshard import users users.ndjson --key id",
  ],
  export: ["foreshard export users users.csv", "foreshard export users | head"],
  backup: [
    "foreshard backup --out full",
    "foreshard backup --out later --incremental --since full --rate 4",
    "foreshard backup --continuous --out history --retention 7d",
  ],
  restore: [
    "foreshard restore --from later --as users=users-restored",
    "foreshard restore --from later --check",
    "foreshard restore --from history --at 2026-03-01T09:30:00Z --tables users --as users=users-before",
  ],
  tenant: ["foreshard tenant list", "foreshard tenant usage acme"],
  "tenant grant": ["foreshard tenant grant acme --ttl 7d --out acme.json"],
  "tenant revoke": ["foreshard tenant revoke acme", "foreshard tenant revoke acme --id 3f9c2a61d07b84e5"],
  "tenant list": ["foreshard tenant list", "foreshard tenant list --json"],
  "tenant usage": ["foreshard tenant usage acme"],
  "tenant export": ["foreshard tenant export acme acme.ndjson"],
  "tenant delete": ["foreshard tenant delete acme --yes"],
  "tenant restore": ["foreshard tenant restore acme --from history --at '10m ago'"],
  nodes: ["foreshard nodes", "foreshard nodes --json"],
  ring: ["foreshard ring"],
  fragments: ["foreshard fragments users"],
  incidents: ["foreshard incidents"],
  undrain: ["foreshard undrain n2"],
  remove: ["foreshard remove n4      it is down and will not come back"],
  move: [
    `foreshard move users/16 --to n4 --why "n2 is hot" --watch`,
    "foreshard move users/16 --to n4 --strategy copy-on-write",
  ],
  "move cancel": ["foreshard move cancel 7"],
  "move rollback": ["foreshard move rollback 7"],
  moves: ["foreshard moves --watch", "foreshard moves --history"],
  replicas: ["foreshard replicas users/16 3", "foreshard replicas users/16 0      use the table's default"],
  drain: ["foreshard drain n2 --watch"],
  split: ["foreshard split users/16", "foreshard split scores/32 --at m"],
  merge: ["foreshard merge users/16 users/128"],
  hot: ["foreshard hot", "foreshard hot users"],
  verify: ["foreshard verify users"],
  forecast: ["foreshard forecast users", "foreshard forecast users/16 --horizon long --json"],
  "calendar set": ["foreshard calendar set holidays.ics --time-zone Europe/Oslo"],
  "calendar show": ["foreshard calendar show"],
  "calendar clear": ["foreshard calendar clear"],
  expect: [
    "foreshard expect --tenant acme --at '2027-03-01 09:00' --for 2h --rate 600",
    "foreshard expect --tenant acme --at +5m --for 30m --factor 35 --dry-run",
  ],
  "expect list": ["foreshard expect list"],
  "expect show": ["foreshard expect show launch"],
  "expect cancel": ["foreshard expect cancel launch"],
  profile: ["foreshard profile put nightly.json"],
  "profile put": ["foreshard profile put nightly.json"],
  "profile list": ["foreshard profile list"],
  "profile remove": ["foreshard profile remove nightly"],
  "user add": [
    "foreshard user add shop --role writer --tables orders,users --read prices --out shop.json",
    "foreshard get prices tea --url nats://HOST:PORT --creds shop.json",
  ],
  "user rotate": ["foreshard user rotate shop --out shop.json"],
  "user remove": ["foreshard user remove shop"],
  "user list": ["foreshard user list", "foreshard user list --json"],
  audit: ["foreshard audit", "foreshard audit --limit 10 --json"],
  restart: ["foreshard restart --rolling", "foreshard restart --watch"],
  plan: ["foreshard plan", "foreshard plan --json"],
  explain: ["foreshard explain 3"],
  recover: ["foreshard recover", "foreshard recover --force"],
  upgrade: ["foreshard upgrade status", "foreshard upgrade release"],
  "upgrade status": ["foreshard upgrade status"],
  "upgrade hold": ["foreshard upgrade hold"],
  "upgrade release": ["foreshard upgrade release"],
  advise: ["foreshard advise"],
  backtest: [
    "foreshard backtest --trace load.csv --nodes 6 --report report.html",
    "foreshard backtest --cluster --set scaling.overloadBudget=0.01",
    "foreshard backtest --trace load.csv --policies reactive,predictive --set risk=0.02 --json",
  ],
  policy: ["foreshard policy show", "foreshard policy set reactive"],
  "policy show": ["foreshard policy show", "foreshard policy show --json"],
  "policy set": ["foreshard policy set shadow", "foreshard policy set risk=0.1 budget.concurrentMoves=8"],
  top: ["foreshard top", "foreshard top --once", "foreshard top --json"],
  health: ["foreshard health", "foreshard health --json"],
  doctor: ["foreshard doctor", "foreshard doctor --json || echo something is wrong"],
  completion: [
    "source <(foreshard completion bash)",
    "foreshard completion fish > ~/.config/fish/completions/foreshard.fish",
  ],
};

/** Adds the examples to the help of all subcommands. */
export function addExamples(program: Command, path = ""): void {
  for (const command of program.commands) {
    const own = path === "" ? command.name() : `${path} ${command.name()}`;
    const lines = examples[own];
    if (lines !== undefined)
      command.addHelpText("after", `\nExamples:\n${lines.map((line) => `  $ ${line}`).join("\n")}`);
    addExamples(command, own);
  }
}
