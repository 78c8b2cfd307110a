/** The seed of randomised tests. It is fixed so that runs are reproducible. Set FUZZ_SEED to try another seed. */
export const FUZZ_SEED = Number(process.env["FUZZ_SEED"] ?? 1);
