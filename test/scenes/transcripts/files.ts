/** The folder of the transcripts, relative to the repository. */
export const TRANSCRIPTS = "test/scenes/transcripts";

/** Ends a first line that was too long, so that `fitSummary` had to continue it on the next line. */
export const BROKEN_LINE = " <TOO LONG>";
