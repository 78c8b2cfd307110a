/** The folder of the transcripts, relative to the repository. */
export const TRANSCRIPTS = "test/scenes/transcripts";
