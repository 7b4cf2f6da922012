/** Stands between a test node's listener and its request handlers. */

import { NODE } from "@chronik-effect/core/security/Principal.ts"
import { Effect, Layer } from "effect"
import type { Platform } from "../Layers.ts"
import { type Request, RequestHandler } from "../network/RequestHandler.ts"
import type { TestNode } from "./TestNode.ts"

/** Returns whether a request comes from the kit, the admin API or another node. Those are never logged or altered. */
const isInternal = ({ connection }: Request): boolean => connection.principal.type === NODE

export const layerInterceptor = ({ harness }: TestNode): NonNullable<Platform["interceptor"]> =>
  Layer.effect(
    RequestHandler,
    Effect.map(RequestHandler, (handler) => ({
      ...handler,
      handle: (request) => {
        if (!isInternal(request)) {
          harness.clock.received(request)
          const respond = request.respond.bind(request)
          request.respond = (parts, leases) => {
            respond(parts, leases)
            harness.changed()
          }
        }
        handler.handle(request)
      }
    }))
  )
