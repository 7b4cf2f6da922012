/** The options of a test broker. */
import type { EmbeddedOptions } from "../embedding/Options.ts"
import type { Snapshot } from "./Snapshot.ts"

export interface BrokerOptions extends EmbeddedOptions {
  /**
   * The data to start with: a snapshot, a directory that `save` has written, or the data directory of a stopped broker.
   * A directory is copied into memory, and is never changed. Default: no data.
   */
  readonly from?: Snapshot | string
}
