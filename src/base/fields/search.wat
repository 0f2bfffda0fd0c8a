;; Finds the wanted members of JSON objects, in WebAssembly SIMD. `node scripts/build-wasm.js` compiles it to search-wasm.ts.
;;
;; A block of 64 bytes becomes bit masks of its quotes, backslashes, brackets and commas. The masks tell which
;; bytes lie in strings (Langdale and Lemire, 2019), so the search visits only the brackets outside strings, and
;; the commas of the objects on a wanted path. It does not validate the text.
;;
;; The field tree lies at address 0 in preorder, 32 bytes for each node. A node is known by its address.
;;    0  the address of its name       4  the length of its name
;;    8  the end of its descendants   12  its parent
;;   16  a bit for the length of each child's name, modulo 32
;; A node's span has 8 bytes, so it lies at a quarter of that address among the spans of a text.
(module
  (memory (export "memory") 37)

  ;; Searches $count texts that follow each other from $text on. Their lengths are at $lengths.
  ;; Each text gets $spanBytes of spans, from $spans on. The memory has 80 spare bytes after the last text.
  (func (export "search")
    (param $text i32) (param $lengths i32) (param $count i32) (param $spans i32) (param $spanBytes i32)
    (local $end i32) (local $at i32)

    (local.set $count (i32.add (local.get $lengths) (i32.shl (local.get $count) (i32.const 2))))
    (local.set $end (local.get $text))
    (local.set $at (local.get $lengths))
    (loop $sum
      (local.set $end (i32.add (local.get $end) (i32.load (local.get $at))))
      (br_if $sum (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 4))) (local.get $count))))
    ;; These quotes end every loop that runs past a text that is cut off.
    (memory.fill (local.get $end) (i32.const 0x22) (i32.const 80))
    (memory.fill (local.get $spans) (i32.const 0)
      (i32.mul (local.get $spanBytes) (i32.shr_u (i32.sub (local.get $count) (local.get $lengths)) (i32.const 2))))

    (loop $texts
      (local.set $end (i32.add (local.get $text) (i32.load (local.get $lengths))))
      (i32.store (local.get $spans) (call $searchText (local.get $text) (local.get $end) (local.get $spans)))
      (local.set $text (local.get $end))
      (local.set $spans (i32.add (local.get $spans) (local.get $spanBytes)))
      (br_if $texts
        (i32.lt_u (local.tee $lengths (i32.add (local.get $lengths) (i32.const 4))) (local.get $count)))))

  ;; For sieve.ts: the first address from $at on that may begin a name of $length bytes, or an escape of an
  ;; ASCII character. Such a name has the bytes $first and $last, and a quote or a tilde follows it. The result
  ;; is at least $end if there is none.
  (func (export "findName")
    (param $at i32) (param $end i32) (param $first i32) (param $last i32) (param $length i32) (result i32)
    (local $firsts v128) (local $quote v128) (local $tilde v128) (local $backslash v128) (local $zero v128)
    (local $here v128) (local $after v128) (local $a v128) (local $b v128) (local $lasts v128) (local $toLast i32)

    (local.set $toLast (i32.sub (local.get $length) (i32.const 1)))
    (local.set $lasts (i8x16.splat (local.get $last)))
    (local.set $firsts (i8x16.splat (local.get $first)))
    (local.set $quote (i8x16.splat (i32.const 0x22)))
    (local.set $tilde (i8x16.splat (i32.const 0x7e)))
    (local.set $backslash (i8x16.splat (i32.const 0x5c)))
    (local.set $zero (i8x16.splat (i32.const 0x30)))
    (loop $blocks
      (local.set $here (v128.load (local.get $at)))
      (local.set $after (v128.load (i32.add (local.get $at) (local.get $length))))
      (local.set $a
        (v128.or
          (v128.and
            (v128.and (i8x16.eq (local.get $here) (local.get $firsts))
              (i8x16.eq (v128.load (i32.add (local.get $at) (local.get $toLast))) (local.get $lasts)))
            (v128.or
              (i8x16.eq (local.get $after) (local.get $quote))
              (i8x16.eq (local.get $after) (local.get $tilde))))
          (v128.and
            (i8x16.eq (local.get $here) (local.get $backslash))
            (i8x16.eq (v128.load offset=3 (local.get $at)) (local.get $zero)))))
      (local.set $here (v128.load offset=16 (local.get $at)))
      (local.set $after (v128.load offset=16 (i32.add (local.get $at) (local.get $length))))
      (local.set $b
        (v128.or
          (v128.and
            (v128.and (i8x16.eq (local.get $here) (local.get $firsts))
              (i8x16.eq (v128.load offset=16 (i32.add (local.get $at) (local.get $toLast))) (local.get $lasts)))
            (v128.or
              (i8x16.eq (local.get $after) (local.get $quote))
              (i8x16.eq (local.get $after) (local.get $tilde))))
          (v128.and
            (i8x16.eq (local.get $here) (local.get $backslash))
            (i8x16.eq (v128.load offset=19 (local.get $at)) (local.get $zero)))))
      (if (i8x16.bitmask (v128.or (local.get $a) (local.get $b)))
        (then
          (return
            (i32.add (local.get $at)
              (i32.ctz
                (i32.or (i8x16.bitmask (local.get $a)) (i32.shl (i8x16.bitmask (local.get $b)) (i32.const 16))))))))
      (br_if $blocks (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 32))) (local.get $end))))
    (local.get $at))

  ;; Returns 0 for a text that the scalar code must search: it is cut off, or an object on a wanted path has a
  ;; name with an escape.
  (func $searchText (param $text i32) (param $end i32) (param $spans i32) (result i32)
    (local $quote v128) (local $backslash v128) (local $comma v128)
    (local $opening v128) (local $closing v128) (local $braceBit v128) (local $bytes v128)
    (local $lastLetter v128)
    ;; The four quarters of the block.
    (local $a v128) (local $b v128) (local $c v128) (local $d v128)
    (local $block i32) (local $at i32) (local $shift i64)
    ;; One bit for each byte of the block.
    (local $quotes i64) (local $backslashes i64) (local $brackets i64) (local $marks i64) (local $bit i64)
    ;; What a block hands to the next: all ones within a string, and 1 if the first byte is escaped.
    (local $inString i64) (local $isEscaped i64)
    ;; The object that is being searched, and the depth within a value that is being passed.
    (local $node i32) (local $depth i32)
    ;; The node whose object the next brace opens, or -1. The span that the next comma or brace ends, or 0.
    (local $entered i32) (local $open i32)
    (local $byte i32) (local $name i32) (local $length i32) (local $child i32) (local $mask i32)

    (local.set $quote (i8x16.splat (i32.const 0x22)))
    (local.set $backslash (i8x16.splat (i32.const 0x5c)))
    (local.set $comma (i8x16.splat (i32.const 0x2c)))
    (local.set $opening (i8x16.splat (i32.const 0x7b)))
    (local.set $closing (i8x16.splat (i32.const 0x7d)))
    ;; The bit in which brackets differ from braces.
    (local.set $braceBit (i8x16.splat (i32.const 0x20)))
    ;; With that bit, all brackets and braces lie above the letter z.
    (local.set $lastLetter (i8x16.splat (i32.const 0x7a)))
    (local.set $block (local.get $text))

    (loop $blocks
      (if (i32.ge_u (local.get $block) (local.get $end)) (then (return (i32.const 0))))

      (local.set $a (v128.load (local.get $block)))
      (local.set $b (v128.load offset=16 (local.get $block)))
      (local.set $c (v128.load offset=32 (local.get $block)))
      (local.set $d (v128.load offset=48 (local.get $block)))
      (local.set $quotes
        (i64.or
          (i64.extend_i32_u
            (i32.or (i8x16.bitmask (i8x16.eq (local.get $a) (local.get $quote)))
              (i32.shl (i8x16.bitmask (i8x16.eq (local.get $b) (local.get $quote))) (i32.const 16))))
          (i64.shl
            (i64.extend_i32_u
              (i32.or (i8x16.bitmask (i8x16.eq (local.get $c) (local.get $quote)))
                (i32.shl (i8x16.bitmask (i8x16.eq (local.get $d) (local.get $quote))) (i32.const 16))))
            (i64.const 32))))
      (local.set $backslashes
        (i64.or
          (i64.extend_i32_u
            (i32.or (i8x16.bitmask (i8x16.eq (local.get $a) (local.get $backslash)))
              (i32.shl (i8x16.bitmask (i8x16.eq (local.get $b) (local.get $backslash))) (i32.const 16))))
          (i64.shl
            (i64.extend_i32_u
              (i32.or (i8x16.bitmask (i8x16.eq (local.get $c) (local.get $backslash)))
                (i32.shl (i8x16.bitmask (i8x16.eq (local.get $d) (local.get $backslash))) (i32.const 16))))
            (i64.const 32))))

      ;; A block without quotes and backslashes, within a string: pass the rest of the plain text quickly.
      (if (i64.eqz (i64.or (i64.or (local.get $quotes) (local.get $backslashes))
                           (i64.xor (local.get $inString) (i64.const -1))))
        (then
          (local.set $isEscaped (i64.const 0))
          (local.set $block (i32.add (local.get $block) (i32.const 48)))
          (loop $plain
            (local.set $bytes (v128.load (local.tee $block (i32.add (local.get $block) (i32.const 16)))))
            (br_if $plain
              (i32.eqz
                (v128.any_true
                  (v128.or
                    (i8x16.eq (local.get $bytes) (local.get $quote))
                    (i8x16.eq (local.get $bytes) (local.get $backslash)))))))
          (br $blocks)))

      (local.set $marks
        (i64.or
          (i64.extend_i32_u
            (i32.or (i8x16.bitmask (i8x16.eq (local.get $a) (local.get $comma)))
              (i32.shl (i8x16.bitmask (i8x16.eq (local.get $b) (local.get $comma))) (i32.const 16))))
          (i64.shl
            (i64.extend_i32_u
              (i32.or (i8x16.bitmask (i8x16.eq (local.get $c) (local.get $comma)))
                (i32.shl (i8x16.bitmask (i8x16.eq (local.get $d) (local.get $comma))) (i32.const 16))))
            (i64.const 32))))
      (local.set $a (v128.or (local.get $a) (local.get $braceBit)))
      (local.set $a (v128.or (i8x16.eq (local.get $a) (local.get $opening)) (i8x16.eq (local.get $a) (local.get $closing))))
      (local.set $b (v128.or (local.get $b) (local.get $braceBit)))
      (local.set $b (v128.or (i8x16.eq (local.get $b) (local.get $opening)) (i8x16.eq (local.get $b) (local.get $closing))))
      (local.set $c (v128.or (local.get $c) (local.get $braceBit)))
      (local.set $c (v128.or (i8x16.eq (local.get $c) (local.get $opening)) (i8x16.eq (local.get $c) (local.get $closing))))
      (local.set $d (v128.or (local.get $d) (local.get $braceBit)))
      (local.set $d (v128.or (i8x16.eq (local.get $d) (local.get $opening)) (i8x16.eq (local.get $d) (local.get $closing))))
      (local.set $brackets
        (i64.or
          (i64.extend_i32_u
            (i32.or (i8x16.bitmask (local.get $a))
              (i32.shl (i8x16.bitmask (local.get $b)) (i32.const 16))))
          (i64.shl
            (i64.extend_i32_u
              (i32.or (i8x16.bitmask (local.get $c))
                (i32.shl (i8x16.bitmask (local.get $d)) (i32.const 16))))
            (i64.const 32))))

      ;; An escaped byte is neither a quote nor a backslash.
      (local.set $quotes (i64.and (local.get $quotes) (i64.xor (local.get $isEscaped) (i64.const -1))))
      (local.set $backslashes (i64.and (local.get $backslashes) (i64.xor (local.get $isEscaped) (i64.const -1))))
      (local.set $isEscaped (i64.const 0))
      (block $unescaped
        (loop $escapes
          (br_if $unescaped (i64.eqz (local.get $backslashes)))
          (local.set $bit (i64.and (local.get $backslashes) (i64.sub (i64.const 0) (local.get $backslashes))))
          (local.set $isEscaped (i64.shr_u (local.get $bit) (i64.const 63)))
          (local.set $bit
            (i64.xor (i64.or (local.get $bit) (i64.shl (local.get $bit) (i64.const 1))) (i64.const -1)))
          (local.set $quotes (i64.and (local.get $quotes) (local.get $bit)))
          (local.set $backslashes (i64.and (local.get $backslashes) (local.get $bit)))
          (br $escapes)))

      ;; A byte lies in a string if an odd number of quotes precede it.
      (local.set $quotes (i64.xor (local.get $quotes) (i64.shl (local.get $quotes) (i64.const 1))))
      (local.set $quotes (i64.xor (local.get $quotes) (i64.shl (local.get $quotes) (i64.const 2))))
      (local.set $quotes (i64.xor (local.get $quotes) (i64.shl (local.get $quotes) (i64.const 4))))
      (local.set $quotes (i64.xor (local.get $quotes) (i64.shl (local.get $quotes) (i64.const 8))))
      (local.set $quotes (i64.xor (local.get $quotes) (i64.shl (local.get $quotes) (i64.const 16))))
      (local.set $quotes (i64.xor (local.get $quotes) (i64.shl (local.get $quotes) (i64.const 32))))
      (local.set $quotes (i64.xor (local.get $quotes) (local.get $inString)))
      (local.set $inString (i64.shr_s (local.get $quotes) (i64.const 63)))
      (local.set $marks
        (i64.and (i64.or (local.get $marks) (local.get $brackets)) (i64.xor (local.get $quotes) (i64.const -1))))

      (loop $visit
        ;; Within a value that is being passed, only brackets matter.
        (local.set $bit
          (select (i64.and (local.get $marks) (local.get $brackets)) (local.get $marks) (local.get $depth)))
        (if (i64.eqz (local.get $bit))
          (then
            (local.set $block (i32.add (local.get $block) (i32.const 64)))
            (br_if $blocks
              (i32.or (i32.eqz (local.get $depth))
                (i64.ne (i64.or (local.get $quotes) (local.get $brackets)) (i64.const 0))))
            ;; The block had no string and no bracket, as in a vector: pass the rest of its numbers quickly.
            (loop $numbers
              (local.set $bytes (v128.load (local.get $block)))
              (br_if $blocks
                (v128.any_true
                  (v128.or
                    (i8x16.eq (local.get $bytes) (local.get $quote))
                    (i8x16.gt_s (v128.or (local.get $bytes) (local.get $braceBit)) (local.get $lastLetter)))))
              (local.set $block (i32.add (local.get $block) (i32.const 16)))
              (br $numbers))))
        (local.set $shift (i64.ctz (local.get $bit)))
        (local.set $marks (i64.and (local.get $marks) (i64.shl (i64.const -2) (local.get $shift))))
        (local.set $at (i32.add (local.get $block) (i32.wrap_i64 (local.get $shift))))
        (local.set $byte (i32.or (i32.load8_u (local.get $at)) (i32.const 0x20)))

        (if (local.get $depth)
          (then
            ;; 0x7c lies between the opening and the closing brace.
            (local.set $depth (i32.add (local.get $depth) (i32.sub (i32.const 0x7c) (local.get $byte))))
            (br $visit)))

        (if (i32.eq (local.get $byte) (i32.const 0x7b))
          (then
            (if (i32.lt_s (local.get $entered) (i32.const 0))
              (then
                (local.set $depth (i32.const 1))
                (br $visit)))
            (local.set $node (local.get $entered))
            (local.set $entered (i32.const -1)))
          (else
            (if (local.get $open)
              (then
                (local.set $name (local.get $at))
                (loop $spaces
                  (br_if $spaces
                    (i32.le_u (i32.load8_u (local.tee $name (i32.sub (local.get $name) (i32.const 1))))
                      (i32.const 0x20))))
                (i32.store offset=4 (local.get $open)
                  (i32.sub (i32.add (local.get $name) (i32.const 1)) (local.get $text)))
                (local.set $open (i32.const 0))))
            (if (i32.eq (local.get $byte) (i32.const 0x7d))
              (then
                (if (i32.eqz (local.get $node)) (then (return (i32.lt_u (local.get $at) (local.get $end)))))
                (local.set $node (i32.load offset=12 (local.get $node)))
                (br $visit)))))

        ;; A name follows the brace or comma, unless the object is empty.
        (loop $spaces
          (local.set $byte (i32.load8_u (local.tee $at (i32.add (local.get $at) (i32.const 1)))))
          (br_if $spaces (i32.le_u (local.get $byte) (i32.const 0x20))))
        (br_if $visit (i32.ne (local.get $byte) (i32.const 0x22)))
        (local.set $name (i32.add (local.get $at) (i32.const 1)))
        (local.set $at (i32.sub (local.get $name) (i32.const 16)))
        (loop $letters
          (local.set $bytes (v128.load (local.tee $at (i32.add (local.get $at) (i32.const 16)))))
          (br_if $letters
            (i32.eqz
              (local.tee $mask
                (i8x16.bitmask
                  (v128.or
                    (i8x16.eq (local.get $bytes) (local.get $quote))
                    (i8x16.eq (local.get $bytes) (local.get $backslash))))))))
        (local.set $at (i32.add (local.get $at) (i32.ctz (local.get $mask))))
        (if (i32.ne (i32.load8_u (local.get $at)) (i32.const 0x22)) (then (return (i32.const 0))))
        (local.set $length (i32.sub (local.get $at) (local.get $name)))
        (br_if $visit
          (i32.eqz (i32.and (i32.shr_u (i32.load offset=16 (local.get $node)) (local.get $length)) (i32.const 1))))

        (local.set $child (i32.add (local.get $node) (i32.const 32)))
        (block $found
          (loop $children
            (br_if $visit (i32.ge_u (local.get $child) (i32.load offset=8 (local.get $node))))
            (if (i32.eq (i32.load offset=4 (local.get $child)) (local.get $length))
              (then
                ;; $byte counts the leading bytes in which the two names agree.
                (local.set $byte (i32.const 0))
                (loop $compare
                  (local.set $mask
                    (i32.ctz
                      (i32.xor (i32.const -1)
                        (i8x16.bitmask
                          (i8x16.eq
                            (v128.load (i32.add (local.get $name) (local.get $byte)))
                            (v128.load (i32.add (i32.load (local.get $child)) (local.get $byte))))))))
                  (local.set $byte (i32.add (local.get $byte) (local.get $mask)))
                  (br_if $found (i32.ge_u (local.get $byte) (local.get $length)))
                  (br_if $compare (i32.eq (local.get $mask) (i32.const 16))))))
            (local.set $child (i32.load offset=8 (local.get $child)))
            (br $children)))

        ;; The value follows the colon.
        (loop $spaces
          (br_if $spaces
            (i32.le_u (i32.load8_u (local.tee $at (i32.add (local.get $at) (i32.const 1)))) (i32.const 0x20))))
        (loop $spaces
          (local.set $byte (i32.load8_u (local.tee $at (i32.add (local.get $at) (i32.const 1)))))
          (br_if $spaces (i32.le_u (local.get $byte) (i32.const 0x20))))

        ;; Of several members with one name only the last counts: clear the spans of the node and its descendants.
        (local.set $open (i32.add (local.get $spans) (i32.shr_u (local.get $child) (i32.const 2))))
        (local.set $length (i32.shr_u (i32.sub (i32.load offset=8 (local.get $child)) (local.get $child)) (i32.const 2)))
        (if (i32.load (local.get $open))
          (then
            (local.set $mask (local.get $length))
            (loop $clear
              (local.set $mask (i32.sub (local.get $mask) (i32.const 8)))
              (i64.store (i32.add (local.get $open) (local.get $mask)) (i64.const 0))
              (br_if $clear (local.get $mask)))))
        (i32.store (local.get $open) (i32.sub (local.get $at) (local.get $text)))
        (if (i32.and (i32.gt_u (local.get $length) (i32.const 8)) (i32.eq (local.get $byte) (i32.const 0x7b)))
          (then
            (local.set $entered (local.get $child))
            (local.set $open (i32.const 0))))
        (br $visit)))
    (unreachable)))
