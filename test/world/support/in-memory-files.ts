/**
 * Path prefixes of the test files that repeat operations on many simulated clusters, and so use the faster in-memory
 * transport. All other files use the "wire" transport: real SSH, TLS and gRPC, and real provider processes.
 */
const IN_MEMORY = [
    /^scenes\/e2e\/(aliases|controllers-in-state)/,
    /\/(adoption|adopting-guide|advice|combined-\w+|components|dead-machines|declared-cluster|drift)\.e2e\./,
    /\/(failed-create|fixed-addresses|in-place|listed-hosts|many-nodes|options|outside|pool)\.e2e\./,
    /\/(printed-programs|readme|rebuild|reinstall|removal|resource-options|transcripts)\.e2e\./,
    /^scenes\/examples\/clouds/,
    /^scenes\/(matrix\/|states\/|interrupted\/(killed(?!.*\.e2e\.)|another-between|others-at-work|power-cut))/,
    /^scenes\/(configurations\/|interrupted\/(full-disk|rebuild|reinstall)|health\/)/,
    /^scenes\/(upgrade\/(upgrade-|version-checks)|rollout\/(reverted-update|restart-triggers))/,
    /^scenes\/(dead-nodes\/living-node|joining\/layout)/,
    /^(scenes\/lifecycle\/(drain|mke|dead-predecessor)|preview\/live-existing|docs\/sequences)/,
];

/** `file` is relative to `dist/test`. A process uses that transport only if this holds for all of its files. */
export function runsInMemory(file: string): boolean {
    return IN_MEMORY.some((pattern) => pattern.test(file.replace("/slow/", "/")));
}
