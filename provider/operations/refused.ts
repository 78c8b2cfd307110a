import { RefusedError } from "../basics/errors";
import { type Refusal, unchanged } from "../decide/plans/refusal";

/** A refusal ends the operation with nothing changed. */
export function refusedBy(refusal: Refusal, host: string): RefusedError {
    const { stage = "planning the operation", what, evidence, topic, advice, begun = false, saysAll } = refusal;
    const said = [...(saysAll === true ? [] : [unchanged(begun)]), ...(advice === undefined ? [] : [advice])];
    return new RefusedError({ stage, host, what, output: evidence.join("\n"), advice: said.join(" "), topic });
}
