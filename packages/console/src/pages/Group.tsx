/** The page of one group: its lag, why it is behind, its offsets and its members. */

import { repeatsState } from "@chronik-effect/core/model/GroupCauses.ts"
import { isLettersGroup } from "@chronik-effect/core/model/LettersGroup.ts"
import { useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { count, lagTime, plural } from "../model/Format.ts"
import { goTo, hrefOf } from "../model/Route.ts"
import { Chart, useHistory } from "../parts/Chart.tsx"
import { ChoiceField } from "../parts/Fields.tsx"
import { Findings, Problem, Unloaded } from "../parts/Notes.tsx"
import { useOrder } from "../parts/Order.ts"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { RowButton, Table } from "../parts/Table.tsx"
import { ConfigTable } from "./Configs.tsx"
import { Members, Rebalances, UnreadTopics } from "./GroupMembers.tsx"
import { Blockers, Causes, StateCell } from "./GroupStates.tsx"
import { Jobs } from "./Jobs.tsx"
import { type Position, ResetGroup, SkipRecord } from "./ResetGroup.tsx"
import { DeliveryTotals, POSITION_KEYS, SharePartitions } from "./ShareGroup.tsx"

const POLL_MS = 2_000
const SHARE_CONFIGS = /^(share|errors)\./

type GroupView = Success<"Group">

function lagTitle({ lag = 0, lagMin = lag, isLagPartial, positions, type, group }: GroupView): string {
  if (isLettersGroup(group)) return "Dead jobs"
  if (isLagPartial) return lagMin === 0 ? "Lag: unknown" : `Lag: at least ${plural(lagMin, "offset")}`
  const isBeforeGap = type !== "share" && positions.some(({ deleted = 0, passed }) => deleted > (passed?.records ?? 0))
  return lag === 0 && !isBeforeGap ? "No lag" : `Lag: ${lag > 0 ? "up to " : ""}${plural(lag, "record")}`
}

export function GroupPage({ group }: { readonly group: string }) {
  const { value, error, refresh } = useCall("Group", { group }, POLL_MS)
  const [open, setOpen] = useState<"reset" | "delete" | "deleteOffsets" | Position | undefined>(undefined)
  const may = useAllowed("group", group)
  const close = () => {
    setOpen(undefined)
    refresh()
  }
  if (error?.tag === "NotFound") return <Missing group={group} wasSeen={value !== undefined} />
  if (value === undefined) return <Unloaded title={group} error={error} />
  const committedTopics = [...new Set(value.positions.flatMap((one) => (one.committed === null ? [] : one.topic)))]
  const isShare = value.type === "share"
  return (
    <>
      <header class="line">
        <div>
          <Title group={group} />
          <p class="soft">
            {isShare && "Share group, "}
            {value.state}, {plural(value.members.length, "member")}
            {value.assignor === "" ? "" : `, assigned by ${value.assignor}`}
          </p>
        </div>
        <div class="buttons">
          {may("DeleteGroup") && (
            <button type="button" onClick={() => setOpen("delete")}>
              Delete
            </button>
          )}
          {may("DeleteGroup") && committedTopics.length > 0 && (
            <button type="button" onClick={() => setOpen("deleteOffsets")}>
              Remove offsets
            </button>
          )}
          {may("ResetGroup") && (
            <button type="button" class="main" onClick={() => setOpen("reset")}>
              Reset
            </button>
          )}
        </div>
      </header>
      <Problem error={error} />
      {value.deliveries !== undefined && (
        <DeliveryTotals deliveries={value.deliveries} isPartial={value.positions.some(({ end }) => end < 0)} />
      )}
      <Lag view={value} />
      {isShare && <Jobs key={group} may={may} group={group} />}
      {isShare ? (
        <SharePartitions view={value} />
      ) : (
        <Positions view={value} onSkip={may("ResetGroup") ? setOpen : undefined} />
      )}
      <UnreadTopics view={value} />
      <Members view={value} />
      <Rebalances view={value} />
      {isShare && may("Configs") && (
        <section>
          <h2>Configs</h2>
          <ConfigTable kind="group" name={group} only={SHARE_CONFIGS} />
        </section>
      )}
      {open === "reset" && <ResetGroup view={value} onClose={close} />}
      {open === "delete" && <DeleteGroup group={group} onClose={close} />}
      {open === "deleteOffsets" && <DeleteOffsets group={group} topics={committedTopics} onClose={close} />}
      {typeof open === "object" && <SkipRecord view={value} position={open} onClose={close} />}
    </>
  )
}

const Title = ({ group }: { readonly group: string }) => (
  <>
    <p class="path">
      <a href={hrefOf("groups")}>Groups</a>
    </p>
    <h1 class="code">{group}</h1>
  </>
)

const Missing = ({ group, wasSeen }: { readonly group: string; readonly wasSeen: boolean }) => (
  <>
    <header>
      <Title group={group} />
    </header>
    <p class="problem" role="alert">
      {wasSeen
        ? "This group no longer exists. It was deleted, or its offsets have expired."
        : "This group does not exist."}
    </p>
  </>
)

function Lag({ view }: { readonly view: GroupView }) {
  const points = useHistory(`lag ${view.group}`, view.isLagPartial ? undefined : view.lag, useFirstSeenMs(view))
  const oldestMs = view.positions.reduce((oldest, { lagMs }) => Math.max(oldest, lagMs ?? 0), 0)
  return (
    <section>
      <h2>{lagTitle(view)}</h2>
      <Causes positions={view.positions} />
      <Findings findings={view.findings?.filter((one) => !repeatsState(one))} />
      <Blockers positions={view.positions} />
      {oldestMs > 0 && <p class="soft">The oldest unread record is at least {lagTime(oldestMs)} old.</p>}
      {!view.isLagPartial && <Chart points={points} label="Lag over time" text={count} />}
    </section>
  )
}

/** Returns the time at which this result was first seen. */
function useFirstSeenMs(value: object): number {
  const [firstSeen] = useState(() => new WeakMap<object, number>())
  const known = firstSeen.get(value)
  if (known !== undefined) return known
  const now = Date.now()
  firstSeen.set(value, now)
  return now
}

/** The lag also counts transaction markers and the records of an open transaction, which no consumer is stuck on. */
const hasNextRecord = (diagnosis: GroupView["diagnosis"]): boolean =>
  diagnosis?.reason._tag !== "caught-up" && diagnosis?.reason._tag !== "blocked"

interface PositionsProps {
  readonly view: GroupView
  /** Undefined if the user may not move the group's offsets. */
  readonly onSkip: ((position: Position) => void) | undefined
}

function Positions({ view: { positions }, onSkip }: PositionsProps) {
  const order = useOrder(POSITION_KEYS)
  if (positions.length === 0) return null
  return (
    <section>
      <h2>Offsets</h2>
      <Table
        columns={["Partition", "State", "Committed", "End", "Lag", "Member", "Lag time", ""]}
        numbers={["Committed", "End", "Lag", "Lag time"]}
        order={order}
      >
        {order.sorted(positions).map(({ topic, partition, committed, end, lag, lagMs, member, diagnosis }) => (
          <tr key={`${topic} ${partition}`}>
            <td>
              <a data-row class="code" href={hrefOf("topics", topic)}>{`${topic}-${partition}`}</a>
            </td>
            <StateCell diagnosis={diagnosis} />
            <td class="number">{committed === null ? "none" : count(committed)}</td>
            <td class="number">{end < 0 ? "–" : count(end)}</td>
            <td class={lag === 0 ? "number soft" : "number"}>
              {lag === null || (committed === null && lag > 0) ? "–" : count(lag)}
            </td>
            <td class="code">{member ?? "none"}</td>
            <td class={lagMs === 0 ? "number soft" : "number"}>{lagTime(lagMs)}</td>
            <td class="actions">
              {onSkip && lag !== null && lag > 0 && hasNextRecord(diagnosis) && (
                <RowButton
                  text="Skip a record"
                  label={`Skip a record of ${topic}-${partition}`}
                  onClick={() => onSkip({ topic, partition, committed })}
                />
              )}
            </td>
          </tr>
        ))}
      </Table>
    </section>
  )
}

interface DeleteOffsetsProps {
  readonly group: string
  readonly topics: ReadonlyArray<string>
  readonly onClose: () => void
}

function DeleteOffsets({ group, topics, onClose }: DeleteOffsetsProps) {
  const [topic, setTopic] = useState(topics[0]!)
  return (
    <PlanDialog
      title={`Remove offsets of ${group}`}
      action="Delete offsets"
      change={{ call: "deleteOffsets", group, topic }}
      onClose={onClose}
    >
      <p>This deletes the group's offsets for one topic. The topic and its records stay.</p>
      <ChoiceField label="Topic" value={topic} options={topics.map((one) => [one, one] as const)} onValue={setTopic} />
    </PlanDialog>
  )
}

const DeleteGroup = ({ group, onClose }: { readonly group: string; readonly onClose: () => void }) => (
  <PlanDialog
    title={`Delete ${group}`}
    action="Delete"
    change={{ call: "deleteGroup", group }}
    onDone={() => goTo("groups")}
    onClose={onClose}
  />
)
