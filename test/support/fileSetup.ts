/** Resets what a test file would otherwise inherit from the previous file of its worker. */
import { vi } from "vitest"
import { resetNow } from "./Now.ts"

resetNow()
vi.restoreAllMocks()
