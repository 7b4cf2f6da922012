/** Shows why a group is behind: the state of one partition, and the causes in all of them. */

import { summarizeStates } from "@chronik-effect/core/model/GroupCauses.ts"
import { STATE_TAGS } from "@chronik-effect/core/model/StateTexts.ts"
import type { Success } from "../api/Calls.ts"
import { plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { withVisibleControls } from "../text/Bytes.ts"

type GroupView = Success<"Group">

/** Returns a sort key, by which the state that most needs attention comes first. */
export const concernOf = ({ diagnosis }: Pick<GroupView, "diagnosis">): number | undefined =>
  diagnosis && (STATE_TAGS as ReadonlyArray<string>).indexOf(diagnosis.reason._tag)

export function StateCell({ diagnosis }: { readonly diagnosis: GroupView["diagnosis"] }) {
  if (diagnosis === undefined) return <td>–</td>
  const tone = diagnosis.remedy !== undefined ? "warn" : diagnosis.reason._tag === "caught-up" ? "good" : ""
  return (
    <td class={`short ${tone}`} title={diagnosis.message}>
      {diagnosis.label}
    </td>
  )
}

/** A remedy has its commands in double quotes. */
const withCommands = (remedy: string) =>
  remedy.split('"').map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>))

export function Causes({ positions }: Pick<GroupView, "positions">) {
  const states = summarizeStates(
    positions.flatMap(({ diagnosis, ...place }) => (diagnosis ? { ...place, diagnosis } : []))
  )
  return (
    <>
      {states.map(({ label, count, causes, remedy }) => (
        <div key={`${label} ${remedy}`} class={remedy === undefined ? "causes" : "causes urgent"}>
          <h3>
            {label} <span class="soft">{plural(count, "partition")}</span>
          </h3>
          {causes.map((cause) => (
            <p key={cause}>{withVisibleControls(cause)}</p>
          ))}
          {remedy !== undefined && <p class="soft">Remedy: {withCommands(remedy)}</p>}
        </div>
      ))}
    </>
  )
}

const BLOCKERS_MAX = 5

/** Links to the transactions that block the group. Without the permission to describe one, its id is unknown. */
export function Blockers({ positions }: Pick<GroupView, "positions">) {
  const blocked = positions.flatMap(({ diagnosis }) => (diagnosis?.reason._tag === "blocked" ? diagnosis.reason : []))
  const ids = new Set(
    blocked.flatMap(({ transactionalId }) => (typeof transactionalId === "string" ? transactionalId : []))
  )
  return (
    <>
      {[...ids].slice(0, BLOCKERS_MAX).map((id) => (
        <p key={id}>
          Blocked by the transaction of{" "}
          <a class="code" href={hrefOf("transactions", id)}>
            {withVisibleControls(id)}
          </a>
        </p>
      ))}
    </>
  )
}
