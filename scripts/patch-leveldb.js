// Part of `npm run build`: writes copies of classic-level's Linux binaries in which LevelDB verifies every block
// that it reads, and scans are cheaper (decision 176). classic-level has no option for any of the edits.
// For a new version of classic-level, find the offsets with `objdump -dC` in the functions named below.
import { createHash } from 'node:crypto';
import { copyFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const SOURCE = dirname(createRequire(import.meta.url).resolve('classic-level'));
const TARGET = 'dist/leveldb';

const X64_NOP_6 = '660f1f440000';
const ARM64_NOP = '1f2003d5';
const NAMES = ['_ITM_deregisterTMCloneTabl', 'napi_create_string_latin1\0'].map((name) =>
  Buffer.from(name).toString('hex'),
);

/**
 * An edit is a file offset, the bytes found there, and their replacement. Every binary gets four:
 *
 * - `checksums`: `leveldb::ReadBlock` takes `options.verify_checksums` as true. A compaction then fails on a
 *   damaged block, instead of copying it or aborting the process.
 * - `blockSize`: `leveldb::ReadBlock` reads the block's size as 32 bits. A table's footer has no checksum, and
 *   a size of terabytes would abort the process in `new`.
 * - `scanStatus`: `NextWorker::DoExecute` asks for the iterator's status after every batch, not only after the
 *   last. An iterator skips a damaged block.
 * - `mappings`: `mmap_limit`, which `EnvPosixTestHelper::SetReadOnlyMMapLimit` sets, starts as 0. An unreadable
 *   sector or a truncation of a mapped table would end the process with SIGBUS.
 *
 * Three more make the binding import `napi_create_string_latin1` in place of `napi_create_string_utf8`, so
 * that a scan can return any bytes as strings. `readelf --dyn-syms` shows the symbols.
 *
 * - `importName`: the new name replaces that of `_ITM_deregisterTMCloneTable`, a weak import that Node.js lacks.
 * - `weakImport`: that import takes the name of `_ITM_registerTMCloneTable`, which Node.js lacks too.
 * - `stringImport`: the import of `napi_create_string_utf8` takes the new name.
 */
const BINARIES = {
  'prebuilds/linux-x64/classic-level.node': {
    sha256: '48843c7375f755db2b80d37bc26b075b74df584820b26dd1dc9cd7b323575143',
    extendOffset: 0x55930,
    edits: {
      checksums: [0x5e246, '0f8434010000', X64_NOP_6],
      blockSize: [0x5e183, '4c8b5108', '448b5108'], // mov 8(%rcx), %r10d
      scanStatus: [0x2370e, 'c6433c01', 'eb399090'], // jmp 0x23749
      mappings: [0x74e00, 'ffffffff', '00000000'],
      importName: [0x63f8, ...NAMES],
      weakImport: [0x2248, '10000000', '2c000000'],
      stringImport: [0x17c8, '87020000', '10000000'],
    },
  },
  'prebuilds/linux-x64/classic-level.musl.node': {
    sha256: 'd987896212d3daea0c18997fb4fa5323381bac7dd05bec18920951738029320b',
    edits: {
      checksums: [0x60e7e, '0f842c010000', X64_NOP_6],
      blockSize: [0x60d92, '4c8b7908', '448b7908'], // mov 8(%rcx), %r15d
      scanStatus: [0x24458, '0f85ba000000', X64_NOP_6],
      mappings: [0x76008, 'ffffffff', '00000000'],
      importName: [0x626f, ...NAMES],
      weakImport: [0x1870, '07000000', '23000000'],
      stringImport: [0x2110, '6c030000', '07000000'],
    },
  },
  'prebuilds/linux-arm64/classic-level.armv8.node': {
    sha256: 'd81eaacbec70a75c872c5da37e0dd8e7b3d65b565a1b55953b7b4b532608bfb0',
    edits: {
      checksums: [0x53860, '60080034', ARM64_NOP],
      blockSize: [0x537cc, '5a0440f9', '5a0840b9'], // ldr w26, [x2, #8]
      scanStatus: [0x23974, '20008052c0f20039', 'c01a40f914000014'], // ldr x0, [x22, #48]; b 0x239c8
      mappings: [0x6ddf8, 'ffffffff', '00000000'],
      importName: [0x79ee, ...NAMES],
      weakImport: [0x3658, '16000000', '32000000'],
      stringImport: [0x2d58, '8d020000', '16000000'],
    },
  },
};

/**
 * `leveldb::crc32c::Extend(crc, bytes, length)` with the CRC32 instruction, which classic-level builds LevelDB
 * without. It goes into a second copy of a binary, for processors with SSE 4.2.
 */
const EXTEND_WITH_SSE42 = [
  '89f8', //         mov eax, edi
  'f7d0', //         not eax
  'eb0a', //         jmp words
  'f2480f38f106', // word: crc32 rax, qword [rsi]
  '4883c608', //     add rsi, 8
  '4883ea08', //     words: sub rdx, 8
  '73f0', //         jae word
  '4883c208', //     add rdx, 8
  '740d', //         jz end
  'f20f38f006', //   byte: crc32 eax, byte [rsi]
  '48ffc6', //       inc rsi
  '48ffca', //       dec rdx
  '75f3', //         jnz byte
  'f7d0', //         end: not eax
  'c3', //           ret
].join('');

const LICENSES = {
  'LICENSE-classic-level': 'LICENSE',
  'LICENSE-leveldb': 'deps/leveldb/leveldb-1.20/LICENSE',
  'LICENSE-snappy': 'deps/snappy/snappy/COPYING',
};

// A running server keeps the file that it has loaded, as long as nothing writes into it.
await rm(TARGET, { recursive: true, force: true });
for (const [path, { sha256, edits, extendOffset }] of Object.entries(BINARIES)) {
  const binary = await readFile(join(SOURCE, path));
  if (createHash('sha256').update(binary).digest('hex') !== sha256)
    throw new Error(`classic-level's ${path} has changed: update the edits in scripts/patch-leveldb.js`);
  for (const [name, [offset, found, replacement]] of Object.entries(edits)) {
    if (binary.toString('hex', offset, offset + replacement.length / 2) !== found)
      throw new Error(`the edit ${name} does not fit ${path}`);
    binary.write(replacement, offset, 'hex');
  }
  await mkdir(dirname(join(TARGET, path)), { recursive: true });
  await writeFile(join(TARGET, path), binary);
  if (extendOffset === undefined) continue;
  binary.write(EXTEND_WITH_SSE42, extendOffset, 'hex');
  await writeFile(join(TARGET, path.replace(/\.node$/, '.sse42.node')), binary);
}
for (const [name, path] of Object.entries(LICENSES)) await copyFile(join(SOURCE, path), join(TARGET, name));
