/**
 * The time that the cluster currently adds to its timeouts (`core/controller/TimeoutExtension`). Only the controller
 * actor writes it. The metadata log and the peer links, which start before that actor, read it.
 */
import { Context, Layer } from "effect"

export class CurrentExtension extends Context.Service<CurrentExtension, { ms: number }>()("chronik/CurrentExtension") {
  static readonly layer: Layer.Layer<CurrentExtension> = Layer.sync(CurrentExtension, () => ({ ms: 0 }))
}
