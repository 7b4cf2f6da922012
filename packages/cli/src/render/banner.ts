/**
 * The startup banner that a node prints when it is ready: a pure function of its `StartReport`.
 *
 * The banner states explicitly what an acknowledgement guarantees. `plain` renders it without colors, for logs and
 * pipes.
 */

import { type Paint, plain } from "@chronik-effect/platform/terminal/Paint.ts"
import { DEFAULT_LISTENER } from "@chronik-effect/server/config/Listeners.ts"
import type { StartReport } from "@chronik-effect/server/config/StartReport.ts"
import { duration } from "./duration.ts"

const count = (n: number, one: string, many = `${one}s`): string =>
  `${n.toLocaleString("en-US")} ${n === 1 ? one : many}`

const micros = (us: number): string => (us < 1_000 ? `${Math.round(us)} µs` : duration(us / 1_000))

const address = (host: string, port: number): string => (host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`)

function durability(report: StartReport): string {
  switch (report.durability) {
    case "durable":
      return (
        "records are on disk before they are " +
        `acknowledged${report.fsyncMicros === undefined ? "" : ` (fsync takes ${micros(report.fsyncMicros)})`}`
      )
    case "unsafe-no-fsync":
      return "UNSAFE: no fsync; a power failure or a kernel crash loses acknowledged records"
    case "ephemeral":
      return "ephemeral: in memory only, all data is lost when this process exits"
  }
}

function recovered(report: StartReport): string {
  const { recovery } = report
  if (report.durability === "ephemeral" && (report.fresh || report.testing !== true)) return "nothing to recover"
  if (report.fresh) return "nothing (new data directory)"
  const what = `${count(recovery.topics, "topic")}, ${count(recovery.partitions, "partition")} in ${duration(recovery.elapsedMs)}`
  if (report.testing === true) return `${what}, copied from the --from directory`
  if (recovery.cleanStop) return `${what} after a clean shutdown`
  const frames = `${count(recovery.walFrames, "batch", "batches")} from the WAL`
  const torn = recovery.tornBytes === 0 ? "" : `, an incomplete write of ${count(recovery.tornBytes, "byte")} truncated`
  return `${what} after a crash: ${frames}${torn}`
}

/**
 * Returns the web console's URL. A wildcard address cannot be opened in a browser, so the loopback address replaces it.
 */
/** Returns the address at which a browser on this host reaches the admin port. */
export const consoleAddress = ({ host, port }: NonNullable<StartReport["admin"]>): string =>
  address(host === "0.0.0.0" ? "127.0.0.1" : host === "::" ? "::1" : host, port)

function admin({ host, port, insteadOf, keyFile }: NonNullable<StartReport["admin"]>): string {
  const moved = insteadOf === undefined ? "" : ` (port ${insteadOf} is in use)`
  return `${address(host, port)}${moved}${keyFile === undefined ? "" : `, token in ${keyFile}`}`
}

/** Returns one row per listener. The name is left out if there is only the default listener. */
function kafka({ listeners, ...report }: StartReport): ReadonlyArray<readonly [string, string]> {
  const withAdvertised = (listen: string, advertised: string) =>
    advertised === listen ? listen : `${listen}, advertised as ${advertised}`
  const [first] = listeners
  if (listeners.length === 1 && first?.name === DEFAULT_LISTENER) {
    return [
      [
        "kafka",
        withAdvertised(address(report.host, report.port), address(report.advertisedHost, report.advertisedPort))
      ]
    ]
  }
  return listeners.map(({ name, host, port, protocol, advertised }, i) => [
    i === 0 ? "kafka" : "",
    `${name} ${protocol === name ? "" : `(${protocol}) `}${withAdvertised(address(host, port), address(advertised.host, advertised.port))}`
  ])
}

/** Returns a warning if other hosts can reach a listener that has no authentication. */
export const openWarnings = (listeners: StartReport["listeners"]): ReadonlyArray<string> => {
  const reached = listeners.filter((listener) => listener.open).map(({ host, port }) => address(host, port))
  return reached.length === 0
    ? []
    : [`OPEN: no authentication on ${reached.join(" and ")}; see "chronik-effect user --help"`]
}

const METADATA_ACKS_WARNING = "metadata.acks=leader: a failover may lose acknowledged config and quota changes"

const TESTING_WARNING =
  'FOR TESTS ONLY: the admin port can inject faults and erase all data; see "chronik-effect testing --help"'

export function renderBanner(report: StartReport, paint: Paint = plain): ReadonlyArray<string> {
  const safe = report.durability === "durable"
  const rows: ReadonlyArray<readonly [string, string]> = [
    ...kafka(report),
    ...(report.admin === undefined
      ? []
      : ([
          ["admin", admin(report.admin)],
          ["console", `http://${consoleAddress(report.admin)}/`]
        ] as const)),
    ...(report.schemaRegistryUrl === undefined ? [] : [["schemas", report.schemaRegistryUrl] as const]),
    ...openWarnings(report.listeners).map((text) => ["access", paint("yellow", text)] as const),
    ...(report.testing === true ? [["testing", paint("yellow", TESTING_WARNING)] as const] : []),
    ["data", report.dataDir ?? "none"],
    ...(report.archive === undefined ? [] : [["archive", report.archive] as const]),
    ["durability", paint(safe ? "green" : "yellow", durability(report))],
    ...(report.metadataAcks === "leader" ? [["metadata", paint("yellow", METADATA_ACKS_WARNING)] as const] : []),
    ["recovered", recovered(report)],
    ["node", `${report.nodeId} of cluster ${report.clusterId}`]
  ]
  const head = `${paint("bold", `chronik-effect ${report.version}`)} ready in ${paint("bold", duration(report.readyMs))}`
  return [head, ...rows.map(([name, value]) => `  ${paint("dim", name.padEnd(10))}  ${value}`)]
}
