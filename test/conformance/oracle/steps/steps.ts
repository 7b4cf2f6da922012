/** All steps of the script. */
import type { Step } from "../Step.ts"
import { adminSteps } from "./Admin.ts"
import { configSteps } from "./Configs.ts"
import { consumerGroupSteps } from "./ConsumerGroups.ts"
import { fetchSteps } from "./Fetch.ts"
import { groupSteps } from "./Groups.ts"
import { malformedSteps } from "./Malformed.ts"
import { migrationSteps } from "./Migration.ts"
import { produceSteps } from "./Produce.ts"
import { shareDeliverySteps } from "./ShareDelivery.ts"
import { shareGroupSteps } from "./ShareGroups.ts"
import { topicSteps } from "./Topics.ts"
import { transactionSteps } from "./Transactions.ts"

export const steps: ReadonlyArray<Step> = [
  ...topicSteps,
  ...produceSteps,
  ...fetchSteps,
  ...transactionSteps,
  ...groupSteps,
  ...consumerGroupSteps,
  ...migrationSteps,
  ...shareGroupSteps,
  ...shareDeliverySteps,
  ...adminSteps,
  ...configSteps,
  ...malformedSteps
]
