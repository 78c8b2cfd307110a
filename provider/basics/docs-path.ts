import { realpathSync } from "node:fs";
import { isAbsolute, join, relative, sep } from "node:path";

/** The package's root directory, as seen from `dist/provider/basics`. */
const PACKAGE_ROOT = join(__dirname, "..", "..", "..");

/**
 * The path of a page in `docs/`, for messages: the shortest relative path if the page is below `baseDir`, otherwise the
 * absolute path.
 */
export function documentPath(name: string, baseDir = process.cwd(), root = PACKAGE_ROOT): string {
    const absolutePath = join(root, "docs", name);
    const relativePaths = [relative(baseDir, absolutePath), join("node_modules", "pulumi-mke", "docs", name)].filter(
        (path) => !isAbsolute(path) && path.split(sep)[0] !== ".." && isSameFile(join(baseDir, path), absolutePath),
    );
    return relativePaths.sort((a, b) => a.length - b.length)[0] ?? absolutePath;
}

/** Compares real paths, because `npm link` and pnpm install packages as symbolic links. */
function isSameFile(path: string, absolutePath: string): boolean {
    try {
        return realpathSync(path) === realpathSync(absolutePath);
    } catch {
        return false;
    }
}
