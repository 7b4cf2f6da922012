/**
 * A step of the script: a few related requests, with the waits that make the responses of both brokers deterministic.
 */
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { ClusterModel } from "./ClusterModel.ts"

export interface Step {
  readonly name: string
  /** The step runs only if both brokers support all of these APIs. */
  readonly apis: ReadonlyArray<Api>
  readonly weight: number
  readonly make: (model: ClusterModel) => Promise<void>
}

export const defineStep = (
  name: string,
  apis: ReadonlyArray<Api>,
  weight: number,
  make: (model: ClusterModel) => Promise<void>
): Step => ({ name, apis, weight, make })
