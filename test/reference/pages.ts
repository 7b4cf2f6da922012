/** The generated pages, by path. */
import { adminApiPage } from "./adminApi.ts"
import { commandsPage } from "./commands.ts"
import { kafkaApisPage } from "./kafkaApis.ts"
import { metricsPage } from "./metrics.ts"
import { settingsPage } from "./settings.ts"
import { testingApiPage } from "./testingApi.ts"

export const REFERENCE_PAGES: ReadonlyArray<readonly [path: string, render: () => string]> = [
  ["docs/reference/commands.md", commandsPage],
  ["docs/reference/settings.md", settingsPage],
  ["docs/reference/admin-api.md", adminApiPage],
  ["docs/reference/testing-api.md", testingApiPage],
  ["docs/reference/metrics.md", metricsPage],
  ["docs/reference/kafka-apis.md", kafkaApisPage]
]
