import { createRequire } from "node:module"
import { test } from "vitest"
import { fake } from "./vitestClock.mjs"

fake.install()
createRequire(import.meta.url)("./scenarios.cjs")(test, fake)
