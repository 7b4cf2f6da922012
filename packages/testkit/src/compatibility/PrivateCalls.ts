/**
 * Tests written for 4fcd69e see a restore as Produce requests and a mirror's commits as OffsetCommit requests, in their
 * faults and in the request log. A test node therefore announces only the private calls of plans to the clients that it intercepts.
 */
import { OWN_SOFTWARE_NAME, PREVIEWS_ONLY_NAME } from "@chronik-effect/core/protocol/private/Announcement.ts"
import type { ApiName } from "../rules/LoggedRequest.ts"
import type { Struct } from "../rules/Parts.ts"

/** Only this repository's tests change it. An announced private call is neither logged nor faulted. */
export const announcement: { isWithheld: boolean } = { isWithheld: true }

/** Returns the request to handle instead. */
export const withoutPrivateCalls = (api: ApiName, body: Struct): Struct =>
  api === "ApiVersions" && body.clientSoftwareName === OWN_SOFTWARE_NAME && announcement.isWithheld
    ? { ...body, clientSoftwareName: PREVIEWS_ONLY_NAME }
    : body
