import { realpathSync } from "node:fs";
import { isAbsolute, join, relative, sep } from "node:path";

/** The package's root directory, as seen from `dist/provider/basics`. */
const ROOT = join(__dirname, "..", "..", "..");

/**
 * The path of a page in `docs/`, for messages: the shortest relative path if the page is below `from`, otherwise the
 * absolute path.
 */
export function documentPath(name: string, from = process.cwd(), root = ROOT): string {
    const own = join(root, "docs", name);
    const inside = [relative(from, own), join("node_modules", "pulumi-mke", "docs", name)].filter(
        (path) => !isAbsolute(path) && path.split(sep)[0] !== ".." && isSame(join(from, path), own),
    );
    return inside.sort((one, other) => one.length - other.length)[0] ?? own;
}

/** Compares real paths, because `npm link` and pnpm install packages as symbolic links. */
function isSame(path: string, own: string): boolean {
    try {
        return realpathSync(path) === realpathSync(own);
    } catch {
        return false;
    }
}
