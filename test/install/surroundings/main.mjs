// The program that gets bundled. It has no top-level await, which CommonJS lacks.
import { useHttp, useWithoutHttp } from "./libraries.mjs"

void useWithoutHttp()
  .then(useHttp)
  .then(() => console.log("done"))
