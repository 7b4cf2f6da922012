/** What a test broker and a test cluster have in common. Every member also works when it is destructured. */

import type { Faults } from "./Faults.ts"
import type { Requests } from "./Requests.ts"

export interface Kit extends Requests {
  readonly faults: Faults
  /** The bootstrap addresses as a list, which is the form that most JavaScript clients take. */
  readonly brokers: Array<string>
}
