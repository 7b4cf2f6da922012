/** Resets what a test file would otherwise inherit from the previous file of its worker, and reports stalls. */

import { vi } from "vitest"
import { installCountedSlices } from "./CountedSlices.ts"
import { resetNow } from "./Now.ts"
import { reportFailures } from "./stalls/VitestHooks.ts"

resetNow()
installCountedSlices(64)
vi.restoreAllMocks()
await reportFailures()
