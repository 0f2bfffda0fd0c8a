import { crc32 } from 'node:zlib';

/** Bytes from hexadecimal digits, with text between backticks: '82 `id`'. */
export function bytesOf(notation: string): Buffer {
  const parts = notation.split('`');
  return Buffer.concat(
    parts.map((part, place) =>
      place % 2 ? Buffer.from(part) : Buffer.from(part.replaceAll(' ', ''), 'hex'),
    ),
  );
}

/** A HybridRow stream of these rows: the segment header, then each row behind its length and checksum. */
export function streamOf(...rows: Buffer[]): Buffer {
  const records = rows.flatMap((row) => {
    const header = bytesOf('81 f1d8ff7f 00000000 00000000');
    header.writeUInt32LE(row.length, 5);
    header.writeUInt32LE(crc32(row), 9);
    return [header, row];
  });
  return Buffer.concat([bytesOf('81 f0d8ff7f 01 0a000000'), ...records]);
}
