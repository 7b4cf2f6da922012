/** The tests of restores and mirrors use the private calls as users do, although the test kit normally hides them. */
import { announcement } from "@chronik-effect/testkit/compatibility/PrivateCalls.ts"
import { expect, onTestFinished } from "vitest"

export function resetPrivateCalls(): void {
  announcement.isWithheld = !expect.getState().testPath?.includes("packages/transfer/test/")
}

/** For a test whose faults must strike imports or a mirror's commits. It applies to the connections that open later. */
export function withholdPrivateCalls(): void {
  announcement.isWithheld = true
  onTestFinished(resetPrivateCalls)
}
