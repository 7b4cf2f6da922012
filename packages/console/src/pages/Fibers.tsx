/** The fibers page: the node's live supervision tree, with each fiber's state and restarts. */

import { useState } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { compareFibers, partsToShow } from "../model/FiberOrder.ts"
import { count, formatDuration, plural } from "../model/Format.ts"
import { Bar, Search } from "../parts/Fields.tsx"
import { InternalSwitch, isInternal, useInternalChoice } from "../parts/Internal.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { SCROLLABLE } from "../parts/Scrollable.ts"

const POLL_MS = 1_000
const SHOWN = 300

type View = Success<"Fibers">
type Fiber = View["fibers"][number]

/** The fiber of an internal topic's partition or coordinator is hidden only while it is idle and has never failed. */
const isQuietInternal = ({ name, activity, restarts }: Fiber): boolean =>
  activity === "idle" && restarts === 0 && isInternal(/^(?:partition|coordinator) (.+)-\d+$/.exec(name)?.[1] ?? "")

export function FibersPage() {
  const internal = useInternalChoice()
  const [search, setSearch] = useState("")
  const { value, error } = useCall("Fibers", { search: search.trim(), limit: SHOWN }, POLL_MS)
  // A search shows all its matches.
  const hides = !internal.isShown && search.trim() === ""
  const fibers = value?.fibers.filter((fiber) => !(hides && isQuietInternal(fiber))) ?? []
  return (
    <>
      <header>
        <h1>Fibers</h1>
        <p class="soft">The long-lived tasks of this node, and what each is doing now.</p>
      </header>
      <Bar>
        <Search label="Search fibers" value={search} onValue={setSearch} />
        <InternalSwitch {...internal} />
        {value !== undefined && value.leftOut > 0 && (
          <span class="soft">
            {count(value.leftOut)} {value.leftOutIdle === value.leftOut ? "idle" : "more"} fibers are not shown
          </span>
        )}
      </Bar>
      <Problem error={error} />
      {value === undefined ? error === undefined && <Waiting /> : <Parts view={{ ...value, fibers }} />}
    </>
  )
}

function Parts({ view: { parts, fibers } }: { readonly view: View }) {
  if (fibers.length === 0) return <Empty>No fiber matches the search.</Empty>
  const shown = partsToShow(parts, fibers)
  return (
    <div class="fibers">
      {shown.map(({ part, fibers: all, mailbox, restarts }) => (
        <section key={part}>
          <h2>
            {part}
            <small>
              {plural(all, "fiber")}
              {mailbox > 0 && `, ${plural(mailbox, "message")} waiting`}
              {restarts > 0 && `, ${plural(restarts, "restart")}`}
            </small>
          </h2>
          <Branch fibers={fibers.filter((fiber) => fiber.part === part)} />
        </section>
      ))}
    </div>
  )
}

/** Renders fibers. A fiber is nested under its parent if the parent is shown. */
function Branch({ fibers }: { readonly fibers: ReadonlyArray<Fiber> }) {
  const names = new Set(fibers.map(({ name }) => name))
  const under = (parent: string | null) =>
    fibers
      .filter((fiber) =>
        parent === null ? fiber.parent === null || !names.has(fiber.parent) : fiber.parent === parent
      )
      .sort(compareFibers)
  const draw = (parent: string | null, depth: number) => (
    <ul>
      {under(parent).map((fiber) => (
        <li key={fiber.id}>
          <Line fiber={fiber} />
          {depth < 8 &&
            fiber.name !== parent &&
            fibers.some((one) => one.parent === fiber.name) &&
            draw(fiber.name, depth + 1)}
        </li>
      ))}
    </ul>
  )
  return draw(null, 0)
}

const toneOf = ({ status, activity }: Fiber): string => {
  if (status === "restarting") return "warn"
  if (activity === "stuck") return "bad"
  return activity === "idle" ? "soft" : "good"
}

function Line({ fiber }: { readonly fiber: Fiber }) {
  const { name, status, activity, waitsFor, sinceMs, restarts, lastFailure } = fiber
  const { mailbox, mailboxCapacity, oldestMessageMs, busyMs } = fiber
  return (
    <div class="fiber">
      <span class="code">{name}</span>
      <span class={toneOf(fiber)}>
        {status === "restarting" || status === "given up" ? status : activity}
        {activity !== "idle" && <small> {formatDuration(sinceMs)}</small>}
      </span>
      {activity !== "idle" && waitsFor !== null && <span>waiting: {waitsFor}</span>}
      {mailbox !== null && mailbox > 0 && (
        <span>
          {plural(mailbox, "message")}
          {typeof mailboxCapacity === "number" && ` of at most ${count(mailboxCapacity)}`}
          {typeof oldestMessageMs === "number" && `, the oldest for ${formatDuration(oldestMessageMs)}`}
        </span>
      )}
      {typeof busyMs === "number" && busyMs > 0 && <span class="soft">busy for {formatDuration(busyMs)} in total</span>}
      {restarts > 0 && <span class="warn">{plural(restarts, "restart")}</span>}
      {lastFailure !== null && (
        <details>
          <summary>failed {formatDuration(lastFailure.agoMs)} ago</summary>
          <pre {...SCROLLABLE}>{lastFailure.cause}</pre>
        </details>
      )}
    </div>
  )
}
