import { Deadline, type WaitOptions, waitFor } from "../basics/deadline";
import { GLITCH_MS } from "../decide/health/glitches";

export type SamplingOptions = Pick<WaitOptions<unknown>, "stage" | "isReversible"> & { readonly deadline?: Deadline };

/**
 * Takes samples while `findExcuse` describes a fault that would loosen a check. Returns the first sample without such a
 * fault, or the last one if the fault outlasts a glitch or the deadline.
 */
export function sampleUntilLasting<Sample>(
    wait: SamplingOptions,
    takeSample: () => Promise<Sample>,
    findExcuse: (sample: Sample) => string | undefined,
): Promise<Sample> {
    const patience = wait.deadline?.within(GLITCH_MS) ?? Deadline.after(GLITCH_MS);
    return waitFor<Sample>({
        ...wait,
        deadline: wait.deadline ?? patience,
        interval: 2000,
        poll: async () => {
            const sample = await takeSample();
            const excuse = findExcuse(sample);
            return excuse === undefined || patience.expired
                ? { done: sample }
                : { pendingReason: `${excuse}, which may be a glitch` };
        },
    });
}
