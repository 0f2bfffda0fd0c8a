;; The inner loop of crc-folding.ts, in WebAssembly SIMD. `node scripts/build-wasm.js` compiles it to fold-wasm.ts.
(module
  (memory (export "memory") 1)

  ;; XORs five earlier words into each 16-byte word of the $bytes from $target on. They lie at the distances
  ;; $a to $e before the corresponding word from $source on. $bytes is a positive multiple of 64.
  (func (export "fold")
    (param $target i32) (param $source i32) (param $bytes i32)
    (param $a i32) (param $b i32) (param $c i32) (param $d i32) (param $e i32)
    (local $end i32)

    (local.set $end (i32.add (local.get $target) (local.get $bytes)))
    ;; From here on $a to $e are addresses.
    (local.set $a (i32.sub (local.get $source) (local.get $a)))
    (local.set $b (i32.sub (local.get $source) (local.get $b)))
    (local.set $c (i32.sub (local.get $source) (local.get $c)))
    (local.set $d (i32.sub (local.get $source) (local.get $d)))
    (local.set $e (i32.sub (local.get $source) (local.get $e)))
    (loop $blocks
      (v128.store offset=0 (local.get $target)
        (v128.xor
          (v128.xor (v128.xor (v128.load offset=0 (local.get $target)) (v128.load offset=0 (local.get $a)))
            (v128.load offset=0 (local.get $b)))
          (v128.xor (v128.xor (v128.load offset=0 (local.get $c)) (v128.load offset=0 (local.get $d)))
            (v128.load offset=0 (local.get $e)))))
      (v128.store offset=16 (local.get $target)
        (v128.xor
          (v128.xor (v128.xor (v128.load offset=16 (local.get $target)) (v128.load offset=16 (local.get $a)))
            (v128.load offset=16 (local.get $b)))
          (v128.xor (v128.xor (v128.load offset=16 (local.get $c)) (v128.load offset=16 (local.get $d)))
            (v128.load offset=16 (local.get $e)))))
      (v128.store offset=32 (local.get $target)
        (v128.xor
          (v128.xor (v128.xor (v128.load offset=32 (local.get $target)) (v128.load offset=32 (local.get $a)))
            (v128.load offset=32 (local.get $b)))
          (v128.xor (v128.xor (v128.load offset=32 (local.get $c)) (v128.load offset=32 (local.get $d)))
            (v128.load offset=32 (local.get $e)))))
      (v128.store offset=48 (local.get $target)
        (v128.xor
          (v128.xor (v128.xor (v128.load offset=48 (local.get $target)) (v128.load offset=48 (local.get $a)))
            (v128.load offset=48 (local.get $b)))
          (v128.xor (v128.xor (v128.load offset=48 (local.get $c)) (v128.load offset=48 (local.get $d)))
            (v128.load offset=48 (local.get $e)))))
      (local.set $a (i32.add (local.get $a) (i32.const 64)))
      (local.set $b (i32.add (local.get $b) (i32.const 64)))
      (local.set $c (i32.add (local.get $c) (i32.const 64)))
      (local.set $d (i32.add (local.get $d) (i32.const 64)))
      (local.set $e (i32.add (local.get $e) (i32.const 64)))
      (br_if $blocks
        (i32.lt_u (local.tee $target (i32.add (local.get $target) (i32.const 64))) (local.get $end))))))
