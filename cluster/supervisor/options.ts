// Decodes the start options (`src/api/options/declarations.ts`) and rejects those that contradict each other.
// Options that the data folder fixes stay undefined unless they are given.

import { fixedByFolder, nodeRange } from "../../src/api/options/declarations.js";
import { declaredOptions, decodeValues, type OptionValues } from "../../src/api/options/derived.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { validatePageAddress } from "../dashboard/address.js";
import type { Layout } from "../nats-server/layout.js";

export type StartOptions = OptionValues & {
  /** The upper end of a range of nodes, which enables autoscaling. `nodes` is the lower end. */
  readonly mostNodes?: number | undefined;
  /** The value of the option `nodes`, if `foreshard resize` has replaced it. */
  readonly resizedFrom?: number;
  /** The hosts keep the names that they had before the cluster grew to several machines. */
  readonly isOrigin?: boolean;
};

/** The options in effect for a data folder whose cluster may have grown to several machines. */
export function optionsIn(layout: Layout | undefined, given: StartOptions): Result<StartOptions> {
  if (layout !== undefined && given.nats !== undefined)
    return fail("CONFIG", "this data folder has NATS servers of its own: leave out nats, or name another folder");
  if (layout?.network === undefined) return ok(given);
  const { self, isOrigin, port } = layout.network;
  // Zones that were made up for one machine would hide that its nodes fail together.
  const options = { ...given, machine: self, isOrigin, port, zones: isOrigin ? [] : given.zones };
  const problem =
    given.port && given.port !== port
      ? `all machines of this cluster use port ${port}: leave the option port out`
      : scalingError(options);
  return problem === undefined ? ok(options) : fail("CONFIG", problem);
}

export function decodeOptions(given: Fields): Result<StartOptions> {
  const decoded = decodeWithRange(given);
  if (!decoded.ok) return decoded;
  const options = decoded.value;
  const problem = contradiction(options, given) ?? scalingError(options);
  if (problem !== undefined) return fail("CONFIG", problem);
  // Replicas must not outnumber the minimum node count, or one would be missing after each scale-in.
  return ok(
    options.mostNodes === undefined || options.replicas > 0
      ? options
      : { ...options, replicas: Math.min(3, options.nodes) },
  );
}

/** Expands a range such as `2..6` into `nodes` and `mostNodes`. */
function decodeWithRange({ mostNodes, ...given }: Fields): Result<StartOptions> {
  const [, min = given.nodes, max = mostNodes] = (typeof given.nodes === "string" && nodeRange.exec(given.nodes)) || [];
  const lower = decodeValues({ ...given, nodes: min });
  if (!lower.ok || max === undefined) return lower;
  const upper = decodeValues({ nodes: max });
  return upper.ok ? ok({ ...lower.value, mostNodes: upper.value.nodes }) : upper;
}

function scalingError({ nodes, mostNodes, machine, scaleCommand, forecasters }: StartOptions): string | undefined {
  if (mostNodes === undefined)
    return scaleCommand === undefined ? undefined : "scaleCommand needs a range of nodes, such as --nodes 2..6";
  if (nodes > mostNodes) return `nodes is ${nodes}..${mostNodes}: the minimum must come before the maximum`;
  if (forecasters === 0 && machine === undefined)
    return `nodes ${nodes}..${mostNodes} enables autoscaling, but forecasters is 0: choose at least 1`;
  if (machine !== undefined && scaleCommand === undefined)
    return `nodes ${nodes}..${mostNodes} on one machine of several: use a fixed number, or set scaleCommand to start nodes elsewhere`;
  return undefined;
}

/** Routers and control processes may be omitted only on one of several machines. */
function machineError({ machine, nats, join, routers, control }: StartOptions): string | undefined {
  if (machine !== undefined)
    return (nats ?? join) === undefined
      ? "machine requires an existing NATS cluster: specify it with --nats URL or --join FILE"
      : undefined;
  if (join !== undefined) return "join needs the name of this machine: specify it with --machine NAME";
  const missing = routers === 0 ? "routers" : control === 0 ? "control" : undefined;
  if (missing === undefined) return undefined;
  return `${missing} must be at least 1: only one machine of several (option machine) may leave that to the others`;
}

function contradiction(options: StartOptions, chosen: Fields): string | undefined {
  if (options.holdVersion && options.control === 0)
    return "holdVersion needs a control host: use it on a machine that runs one";
  if (options.nodeThreads !== undefined && options.isolation === "processes")
    return "nodeThreads does not apply to isolation processes: remove one of the two";
  if (options.timeZone !== undefined && options.calendar === undefined)
    return "timeZone applies to a calendar: specify it with --calendar FILE";
  if ((options.tlsCert === undefined) !== (options.tlsKey === undefined))
    return "tlsCert and tlsKey must be set together";
  if (options.nats === undefined) {
    if (options.tlsCa !== undefined && options.tlsCert === undefined)
      return "tlsCa without tlsCert and tlsKey: the servers need a certificate of their own";
    if (options.streamCopies !== undefined)
      return "streamCopies is for an existing NATS cluster (nats); for servers that are started here, choose natsServers";
    if (options.creds !== undefined)
      return "creds applies only to an existing NATS cluster: specify it with --nats URL";
  } else {
    if (chosen.durability !== undefined)
      return "durability has no effect on external NATS servers: leave it out, and set sync_interval in their configuration (always, to survive a power loss)";
    if (options.logRetention !== undefined && options.logRetention.bytes === undefined)
      return "logRetention needs a size with nats, because the free space of external servers is unknown: give both, such as 20GiB,24h";
    const stray = declaredOptions.find(([name, option]) => option.needsManagedNats && chosen[name] !== undefined)?.[0];
    if (stray !== undefined)
      return `${stray} applies only to the managed nats-server and cannot be combined with nats: leave one out`;
  }
  const decided = ["natsServers", "natsAdvertise", "routeAdvertise", "logGroups", "controlPartitions"];
  const overruled = options.join === undefined ? undefined : decided.find((name) => chosen[name] !== undefined);
  if (overruled !== undefined) return `${overruled} cannot be combined with join, whose file decides it: leave it out`;
  const machineProblem = machineError(options);
  if (machineProblem !== undefined) return machineProblem;
  if (options.machine === undefined && options.replicas > options.nodes)
    return `replicas is ${options.replicas} with nodes ${options.nodes}${options.mostNodes === undefined ? "" : `..${options.mostNodes}`}: each replica needs a separate node, so add nodes or reduce replicas`;
  const groups = options.logGroups ?? fixedByFolder.logGroups;
  const partitions = options.controlPartitions ?? fixedByFolder.controlPartitions;
  if (groups < partitions)
    return `logGroups is ${groups} with controlPartitions ${partitions}: each control partition needs a log group of its own`;
  const page = validatePageAddress(options.page);
  if (page !== undefined) return page;
  if (options.copyFloor > options.copyCeiling)
    return `copyFloor is ${options.copyFloor} with copyCeiling ${options.copyCeiling}: the floor must not be above the ceiling`;
  const most = options.mostNodes ?? options.nodes;
  if (options.capacity.length > 1 && options.capacity.length !== most)
    return `there are ${options.capacity.length} capacities for nodes ${most}: give one for all, or one for each node`;
  if (options.zones.length > most)
    return `there are ${options.zones.length} zones for nodes ${most}: choose at most as many zones as nodes`;
  return undefined;
}
