import { expect, it } from "vitest"
import { checkAdmission } from "../../src/metadata/Admission.ts"
import { membershipCommand } from "../../src/metadata/DesiredMembership.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"

it("rejects a delayed decommission request for a node that has left and was added again", () => {
  const { image } = replay(emptyImage("cluster"), membershipCommand(1, "member"), 0)
  expect(checkAdmission(image, membershipCommand(1, "leaving"))).toMatchObject({
    _tag: "Rejected",
    errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED
  })
  expect(checkAdmission(image, membershipCommand(1, "voter"))).toBeUndefined()
})
