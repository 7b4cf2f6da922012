/** Where a client sends a request. Each API's definition derives that from the request. */
import { assert } from "../../base/Assert.ts"

export type Coordinated = "group" | "transaction"

export type Destination =
  | { readonly _tag: "Any" }
  /** The controller, or the broker that forwards to it. Only it is sure to know the latest change. */
  | { readonly _tag: "Controller" }
  | { readonly _tag: "Coordinator"; readonly of: Coordinated; readonly key: string }
  | { readonly _tag: "Broker"; readonly nodeId: number }

/** What only the caller can resolve: the leaders of the request's partitions, or a broker that reports on itself. */
export type OpenDestination = { readonly _tag: "Leaders" } | { readonly _tag: "ChosenBroker" }

export const toAny = (): Destination => ({ _tag: "Any" })
export const toController = (): Destination => ({ _tag: "Controller" })
export const toBroker = (nodeId: number): Destination => ({ _tag: "Broker", nodeId })
export const toLeaders = (): OpenDestination => ({ _tag: "Leaders" })
export const toChosenBroker = (): OpenDestination => ({ _tag: "ChosenBroker" })

const toCoordinator =
  (of: Coordinated) =>
  (key: string | undefined): Destination => {
    assert(key !== undefined, "a request to a coordinator names its group or transaction")
    return { _tag: "Coordinator", of, key }
  }

/** A request about several groups or transactions goes to the coordinator of the first. */
export const toGroup: (groupId: string | undefined) => Destination = toCoordinator("group")
export const toTransaction: (transactionalId: string | undefined) => Destination = toCoordinator("transaction")

const BROKER_RESOURCES: ReadonlyArray<number | undefined> = [4, 8]

/** Only a broker itself can describe or change its own configs and loggers. */
export function toConfigOwner(resource?: {
  readonly resourceType?: number | undefined
  readonly resourceName?: string | undefined
}): Destination {
  return BROKER_RESOURCES.includes(resource?.resourceType) && resource?.resourceName
    ? toBroker(Number(resource.resourceName))
    : toController()
}
