/** Renders the supervision tree: components, their fibers, and the fibers that those started. Urgent ones come first. */
import type { Fibers, FiberView } from "@chronik-effect/admin/api/AdminApi.ts"
import { elapsedText } from "@chronik-effect/core/text/Units.ts"
import { renderTable } from "./table.ts"

const COLUMNS = [
  { title: "FIBER" },
  { title: "STATE" },
  { title: "SINCE", align: "right" },
  { title: "MAILBOX", align: "right" },
  { title: "OLDEST", align: "right" },
  { title: "BUSY", align: "right" },
  { title: "RESTARTS", align: "right" },
  { title: "WAITING FOR" }
] as const

const stateOf = ({ status, activity }: FiberView): string => {
  if (status === "restarting" || status === "given up") return status.toUpperCase()
  return activity === "stuck" ? "STUCK" : activity
}

const timeOf = (ms: number | null | undefined): string => (typeof ms === "number" ? elapsedText(ms) : "")

const rowOf = (fiber: FiberView, depth: number): ReadonlyArray<string> => {
  const { mailbox, mailboxCapacity } = fiber
  const isIdle = fiber.activity === "idle"
  return [
    "  ".repeat(depth) + fiber.name,
    stateOf(fiber),
    isIdle ? "" : elapsedText(fiber.sinceMs),
    [mailbox, mailboxCapacity].filter((count) => typeof count === "number").join("/"),
    timeOf(fiber.oldestMessageMs),
    timeOf(fiber.busyMs),
    String(fiber.restarts),
    isIdle ? "" : (fiber.waitsFor ?? "")
  ]
}

const componentRows = (fibers: ReadonlyArray<FiberView>): ReadonlyArray<ReadonlyArray<string>> => {
  const ids = new Set(fibers.map(({ id }) => id))
  const children = Map.groupBy(fibers, ({ parentId }) => (ids.has(parentId ?? -1) ? parentId : null))
  const rowsUnder = (id: number | null, depth: number): ReadonlyArray<ReadonlyArray<string>> =>
    (children.get(id) ?? []).flatMap((fiber) => [rowOf(fiber, depth), ...rowsUnder(fiber.id, depth + 1)])
  return rowsUnder(null, 1)
}

export const renderFibers = ({ fibers, leftOut, leftOutIdle }: Fibers): ReadonlyArray<string> => {
  if (fibers.length + leftOut === 0) return ["No fiber matches the search."]
  const rows = [...Map.groupBy(fibers, ({ part }) => part)].flatMap(([part, own]) => [[part], ...componentRows(own)])
  const lines = [...renderTable(COLUMNS, rows)]
  if (leftOut > 0) {
    const idle = leftOutIdle === undefined ? "" : ` (${leftOutIdle === leftOut ? "all" : leftOutIdle} idle)`
    lines.push(`and ${leftOut} more${idle}; use --search or --limit to see them`)
  }
  for (const { name, lastFailure } of fibers) {
    if (lastFailure !== null)
      lines.push("", `${name} failed ${elapsedText(lastFailure.agoMs)} ago: ${lastFailure.cause}`)
  }
  return lines
}
