/** `top`: shows a node's load at intervals. In a terminal, each refresh replaces the previous one. */

import { setTimeout as pause } from "node:timers/promises"
import { type ApiLoad, type Load, loadBetween } from "@chronik-effect/core/admin/Load.ts"
import { lagText } from "@chronik-effect/core/model/Lag.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { elapsedText, sizeText } from "@chronik-effect/core/text/Units.ts"
import { print, stdout } from "@chronik-effect/platform/terminal/Output.ts"
import { CLEAR_SCREEN } from "@chronik-effect/platform/terminal/Paint.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { countOf, timeOf, withAdmin } from "../../connect/WithAdmin.ts"
import { renderTable } from "../../render/table.ts"

const INTERVAL_MS = 1_000
const TIMER_MS_MAX = 2 ** 31 - 1
const APIS_MAX = 8
const GROUPS_MAX = 8

const APIS = [
  { title: "API" },
  { title: "REQUESTS/S", align: "right" },
  { title: "p50", align: "right" },
  { title: "p99", align: "right" }
] as const

const amount = (value: number): string => {
  const units = ["", "k", "M", "G"]
  const power = Math.min(units.length - 1, value < 1_000 ? 0 : Math.floor(Math.log10(value) / 3))
  return `${(value / 1_000 ** power).toFixed(power === 0 ? 0 : 1)}${units[power]}`
}

const apiRow = ({ api, perSecond, p50Ms, p99Ms }: ApiLoad): ReadonlyArray<string> => [
  api,
  amount(perSecond),
  elapsedText(p50Ms),
  elapsedText(p99Ms)
]

const lagRow = ({ group, records, isPartial }: Load["lags"][number]): ReadonlyArray<string> => [
  group,
  lagText({ lag: records, isLagPartial: isPartial }, amount)
]

export const renderLoad = (load: Load): ReadonlyArray<string> => [
  `in ${amount(load.recordsInPerSecond)} records/s, ${sizeText(load.bytesInPerSecond)}/s   out ${sizeText(load.bytesOutPerSecond)}/s   errors ${amount(load.errorsPerSecond)}/s`,
  `partitions ${load.partitionsLed} led, ${load.underReplicated} under-replicated, ${load.offline} offline   ` +
    `replica lag ${amount(load.replicaLagRecords)} records`,
  `disk ${amount(load.syncsPerSecond)} syncs/s, p50 ${elapsedText(load.syncP50Ms)}, p99 ` +
    `${elapsedText(load.syncP99Ms)}`,
  `event loop delay p99 ${elapsedText(load.loopDelayP99Ms)}   CPU ${(load.cpuShare * 100).toFixed(0)}%   ` +
    `memory ${sizeText(load.memoryBytes)}   connections ${load.connections}`,
  ...(load.apis.length === 0 ? [] : ["", ...renderTable(APIS, load.apis.slice(0, APIS_MAX).map(apiRow))]),
  ...(load.apis.length > APIS_MAX ? [`and ${plural(load.apis.length - APIS_MAX, "more API")}`] : []),
  ...(load.lags.length === 0
    ? []
    : [
        "",
        ...renderTable(
          [{ title: "GROUP" }, { title: "LAG", align: "right" }],
          load.lags.slice(0, GROUPS_MAX).map(lagRow)
        ),
        ...(load.lags.length > GROUPS_MAX ? [`and ${plural(load.lags.length - GROUPS_MAX, "more group")}`] : [])
      ])
]

export const top = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin, address }) => {
    const intervalMs = timeOf(parsed, "interval", TIMER_MS_MAX) ?? INTERVAL_MS
    const count = countOf(parsed.flags.get("count")?.[0], "--count") ?? Number.POSITIVE_INFINITY
    const json = isSet(parsed, "json")
    const clear = stdout.isTerminal && !json ? CLEAR_SCREEN : ""
    let before = await admin.metrics()
    for (let refresh = 0; refresh < count; refresh++) {
      await pause(intervalMs)
      const now = await admin.metrics()
      const load = loadBetween(before, now)
      print(
        json
          ? JSON.stringify(load)
          : [`${clear}${address}  ${new Date(now.atMs).toISOString().slice(11, 19)}`, ...renderLoad(load), ""]
      )
      before = now
    }
  })
