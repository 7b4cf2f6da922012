import { expect, it } from "vitest"
import { refusedAdmission } from "../../src/metadata/Admission.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { standingCommand } from "../../src/metadata/Standing.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"

it("rejects a delayed decommission request for a node that has left and was added again", () => {
  const { image } = replay(emptyImage("cluster"), standingCommand(1, "member"), 0)
  expect(refusedAdmission(image, standingCommand(1, "leaving"))).toMatchObject({
    _tag: "Rejected",
    errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED
  })
  expect(refusedAdmission(image, standingCommand(1, "voter"))).toBeUndefined()
})
