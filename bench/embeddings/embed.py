"""embed.py TEXTS OUTPUT [COUNT]: embeds the lines of a file, or of a folder's files, for `embeddings.mjs`.

It takes COUNT distinct lines (52,000) in a fixed random order, and writes 384 float32 numbers for each.
"""

import random
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "examples" / "retrieval"))
from mini_lm import MiniLM

if len(sys.argv) not in (3, 4):
    sys.exit(__doc__)
source, count = Path(sys.argv[1]), int(sys.argv[3]) if len(sys.argv) == 4 else 52_000
files = [path for path in source.rglob("*") if path.is_file()] if source.is_dir() else [source]
lines = {line.strip() for path in files for line in path.read_text(errors="replace").splitlines()} - {""}
if len(lines) < count:
    sys.exit(f"{source} has only {len(lines)} distinct lines, and {count} are needed")
MiniLM(threads=1).embed_array(random.Random(1).sample(sorted(lines), count)).astype("<f4").tofile(sys.argv[2])
