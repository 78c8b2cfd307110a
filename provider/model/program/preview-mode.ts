import { InputError } from "../../basics/errors";

const PREVIEW_MODE_ENV_VAR = "PULUMI_MKE_PREVIEW";

interface PreviewInput {
    readonly preview?: unknown;
}

/** The environment variable takes precedence over the input `preview`. */
export function isLivePreviewEnabled(inputs: readonly PreviewInput[]): boolean {
    const mode = process.env[PREVIEW_MODE_ENV_VAR] ?? "";
    if (["", "offline", "live"].includes(mode)) return mode === "live" || inputs.some(previewsLive);
    throw new InputError({
        stage: "reading the environment",
        what: `${PREVIEW_MODE_ENV_VAR} must be "offline" or "live"`,
    });
}

/** Unlike `isLivePreviewEnabled`, it does not validate the variable, so it never throws. */
export function previewsLive({ preview = "live" }: PreviewInput): boolean {
    const mode = process.env[PREVIEW_MODE_ENV_VAR] ?? "";
    return (mode === "" ? preview : mode) === "live";
}

/** The command that settles what a run has left open. Without a live preview, only a refresh finds that. */
export function recoveryCommand(inputs: PreviewInput): string {
    return previewsLive(inputs) ? "`pulumi up`" : "`pulumi up --refresh`";
}
