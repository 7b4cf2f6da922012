/**
 * A step of the script: a few related requests, with the waits that make the responses of both brokers deterministic.
 */
import type { Api } from "@chronik-effect/core/protocol/Api.ts"
import type { World } from "./World.ts"

export interface Move {
  readonly name: string
  /** The step runs only if both brokers support all of these APIs. */
  readonly apis: ReadonlyArray<Api>
  readonly weight: number
  readonly make: (world: World) => Promise<void>
}

export const move = (
  name: string,
  apis: ReadonlyArray<Api>,
  weight: number,
  make: (world: World) => Promise<void>
): Move => ({ name, apis, weight, make })
