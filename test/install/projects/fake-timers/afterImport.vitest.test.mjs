import { test, vi } from "vitest"
import scenarios from "./scenarios.cjs"
import { fake } from "./vitestClock.mjs"

scenarios(test, { ...fake, install: () => vi.useFakeTimers() })
