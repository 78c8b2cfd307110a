/** The nodes behind a problem that does not pass by itself. It lasts if a run leaves more than `tolerated` of them unchanged. */
export interface Obstacle {
    /** Node names, or the `owner` IDs of their resources. */
    readonly nodes: readonly string[];
    readonly tolerated: number;
}
