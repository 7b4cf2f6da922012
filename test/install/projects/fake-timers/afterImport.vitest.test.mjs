import { test, vi } from "vitest"
import scenarios from "./scenarios.cjs"
import { fake } from "./vitestClock.mjs"

const TIMERS = ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate", "clearImmediate"]
const toFake = [...TIMERS, "Date", "performance", "hrtime", "queueMicrotask"]

// Node's own `fetch` calls the global `queueMicrotask`.
scenarios(test, { ...fake, install: () => vi.useFakeTimers({ toFake }), stopsFetch: true })
