/** Resets what a test file would otherwise inherit from the previous file of its worker, and reports stalls. */

import { vi } from "vitest"
import { installCountedSlices } from "./CountedSlices.ts"
import { resetNow } from "./Now.ts"
import { resetPrivateCalls } from "./PrivateCalls.ts"
import { reportFailures } from "./stalls/VitestHooks.ts"

resetNow()
resetPrivateCalls()
installCountedSlices(64)
vi.restoreAllMocks()
await reportFailures()
