import { defineConfig } from "vitest/config"

export default defineConfig({ test: { globalSetup: ["sharedBroker.ts", "savedFixture.ts"] } })
