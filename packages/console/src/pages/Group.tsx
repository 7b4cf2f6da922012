/** The page of one group: its lag over time, its offsets and its members. */

import { useState } from "preact/hooks"
import { call, type Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { count, lagTime, plural } from "../Format.ts"
import { Chart, useHistory } from "../parts/Chart.tsx"
import { Confirm } from "../parts/Dialog.tsx"
import { Empty, Problem, Unloaded } from "../parts/Notes.tsx"
import { SCROLLABLE } from "../parts/Scrollable.ts"
import { goTo, hrefOf } from "../Route.ts"
import { ConfigTable } from "./Configs.tsx"
import { Jobs } from "./Jobs.tsx"
import { ResetGroup } from "./ResetGroup.tsx"
import { DeliveryTotals, SharePartitions } from "./ShareGroup.tsx"

const POLL_MS = 2_000
const SHARE_CONFIGS = /^(share|errors)\./

type GroupView = Success<"Group">

export function GroupPage({ group }: { readonly group: string }) {
  const { value, error, refresh } = useCall("Group", { group }, POLL_MS)
  const [open, setOpen] = useState<"reset" | "delete" | undefined>(undefined)
  const lag = value?.positions.reduce((sum, position) => sum + (position.lag ?? 0), 0)
  const points = useHistory(`lag ${group}`, lag, useFirstSeenMs(value))
  if (value === undefined || lag === undefined) return <Unloaded title={group} error={error} />
  const oldestMs = value.positions.reduce((oldest, { lagMs }) => Math.max(oldest, lagMs ?? 0), 0)
  const isShare = value.type === "share"
  return (
    <>
      <header class="line">
        <div>
          <p class="path">
            <a href={hrefOf("groups")}>Groups</a>
          </p>
          <h1 class="code">{group}</h1>
          <p class="soft">
            {isShare && "Share group, "}
            {value.state}, {plural(value.members.length, "member")}
            {value.assignor === "" ? "" : `, assigned by ${value.assignor}`}
          </p>
        </div>
        <div class="buttons">
          <button type="button" onClick={() => setOpen("delete")}>
            Delete
          </button>
          <button type="button" class="main" onClick={() => setOpen("reset")}>
            Reset
          </button>
        </div>
      </header>
      <Problem error={error} />
      {value.deliveries !== undefined && <DeliveryTotals deliveries={value.deliveries} />}
      <section>
        <h2>{lag === 0 ? "No lag" : `Lag: ${plural(lag, "record")}`}</h2>
        {oldestMs > 0 && <p class="soft">The oldest unread record is at least {lagTime(oldestMs)} old.</p>}
        <Chart points={points} label="Lag over time" text={count} />
      </section>
      {isShare && <Jobs key={group} group={group} />}
      {isShare ? <SharePartitions view={value} /> : <Positions view={value} />}
      <Members view={value} />
      {isShare && (
        <section>
          <h2>Configs</h2>
          <ConfigTable kind="group" name={group} only={SHARE_CONFIGS} />
        </section>
      )}
      {open === "reset" && <ResetGroup view={value} onDone={refresh} onClose={() => setOpen(undefined)} />}
      {open === "delete" && <DeleteGroup view={value} onClose={() => setOpen(undefined)} />}
    </>
  )
}

/** Returns the time at which this result was first seen. */
function useFirstSeenMs(value: unknown): number {
  const [firstSeen] = useState(() => new WeakMap<object, number>())
  if (typeof value !== "object" || value === null) return 0
  const known = firstSeen.get(value)
  if (known !== undefined) return known
  const now = Date.now()
  firstSeen.set(value, now)
  return now
}

function Positions({ view: { positions } }: { readonly view: GroupView }) {
  if (positions.length === 0) return <Empty>The group has no committed offsets yet.</Empty>
  return (
    <section>
      <h2>Offsets</h2>
      <div class="wide" {...SCROLLABLE}>
        <table>
          <thead>
            <tr>
              <th>Partition</th>
              <th class="number">Committed</th>
              <th class="number">End</th>
              <th class="number">Lag</th>
              <th>Member</th>
              <th class="number">Lag time</th>
            </tr>
          </thead>
          <tbody>
            {positions.map(({ topic, partition, committed, end, lag, lagMs, member }) => (
              <tr key={`${topic} ${partition}`}>
                <td>
                  <a data-row class="code" href={hrefOf("topics", topic)}>{`${topic}-${partition}`}</a>
                </td>
                <td class="number">{committed === null ? "none" : count(committed)}</td>
                <td class="number">{count(end)}</td>
                <td class={lag === 0 ? "number soft" : "number"}>{lag === null ? "–" : count(lag)}</td>
                <td class="code">{member ?? "none"}</td>
                <td class={lagMs === 0 ? "number soft" : "number"}>{lagTime(lagMs)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  )
}

function Members({ view: { members } }: { readonly view: GroupView }) {
  if (members.length === 0) return null
  return (
    <section>
      <h2>Members</h2>
      <div class="wide" {...SCROLLABLE}>
        <table>
          <thead>
            <tr>
              <th>Member</th>
              <th>Client</th>
              <th>Host</th>
              <th class="number">Partitions</th>
            </tr>
          </thead>
          <tbody>
            {members.map(({ member, clientId, host, partitions }) => (
              <tr key={member}>
                <td class="code">{member}</td>
                <td>{clientId}</td>
                <td class="code">{host}</td>
                <td class="number">{count(partitions)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  )
}

function DeleteGroup({ view: { group, type }, onClose }: { readonly view: GroupView; readonly onClose: () => void }) {
  const remove = async () => {
    await call("DeleteGroup", { group })
    goTo("groups")
  }
  return (
    <Confirm title={`Delete ${group}`} action="Delete" run={remove} onClose={onClose}>
      This deletes the group's offsets. Consumers that use this group id again will start from scratch.
      {type === "share" &&
        " Jobs that wait for a retry stay stored, but run only if a worker uses this group id again."}
    </Confirm>
  )
}
