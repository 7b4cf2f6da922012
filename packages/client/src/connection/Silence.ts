/**
 * The rule for a silent broker: one that has owed a response, or a connection, for `SILENT_MS`. Only the cluster can tell
 * a dead broker from a slow one, so the client asks another broker, and gives up only what the cluster has replaced.
 *
 * **Invariant** While a broker keeps a role, its requests in that role wait for their timeout. While it is listed, so
 * does its connection. A slow broker therefore gets neither a repeated write nor a new connection.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"

export const SILENT_MS = 2_000
/** How often a client asks whether a silent broker was replaced. */
export const ASK_AGAIN_MS = 1_000

export interface Led {
  readonly topic: string
  readonly partition: number
}

/** Why a request goes to the broker at `address`, which is HOST:PORT. */
export type Role = { readonly address: string } & (
  | { readonly _tag: "Leader"; readonly places: () => ReadonlyArray<Led> }
  | { readonly _tag: "Coordinator"; readonly key: string; readonly of: "group" | "transaction" }
  /** The request is a read, which can be repeated at another broker meanwhile. `isSecond` if one has had its turn. */
  | { readonly _tag: "Any"; readonly isSecond: boolean }
)

/** It applies only to the requests that go to its address. */
export const CurrentRole: Context.Reference<Role | undefined> = Context.Reference("chronik/client/CurrentRole", {
  defaultValue: (): Role | undefined => undefined
})

export const inRole = <A, E, R>(role: Role, call: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  Effect.provideService(call, CurrentRole, role)

export const asLeader = (address: string, places: ReadonlyArray<Led>): Role => ({
  _tag: "Leader",
  address,
  places: () => places
})

/** A question goes to a second broker. If it raised another, two slow brokers would be asked about each other for ever. */
export const raisesQuestion = (role: Role | undefined): boolean => role?._tag !== "Any" || !role.isSecond

/** What another broker, which is in contact with the controller, has reported. Undefined stands for none or unknown. */
export interface Witness {
  readonly hasUnlisted: (address: string) => boolean
  readonly leaderOf: (place: Led) => string | undefined
  readonly coordinators: ReadonlyMap<Role, string | undefined>
}

export type Verdict =
  | { readonly _tag: "Unlisted" }
  /** `lost` has the roles that other brokers have taken over. */
  | { readonly _tag: "Listed"; readonly lost: ReadonlyArray<Role> }

export const KEEP_WAITING: Verdict = { _tag: "Listed", lost: [] }

export function verdictOn(address: string, roles: ReadonlyArray<Role>, witness: Witness): Verdict {
  if (witness.hasUnlisted(address)) return { _tag: "Unlisted" }
  const isOther = (holder: string | undefined): boolean => holder !== undefined && holder !== address
  const isLost = (role: Role): boolean => {
    if (role._tag !== "Leader") return isOther(witness.coordinators.get(role))
    // A request about several partitions is still needed for those that have stayed.
    const places = role.places()
    return places.length > 0 && places.every((place) => isOther(witness.leaderOf(place)))
  }
  return { _tag: "Listed", lost: roles.filter(isLost) }
}
