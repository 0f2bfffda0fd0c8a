;; The inner loop of a vector search, in WebAssembly SIMD. `node scripts/build-wasm.js` compiles it to distance-wasm.ts.
;;
;; The probe, to which stored vectors are compared, lies at address 0 as doubles. Both vectors are padded with
;; zeros to a multiple of four elements. Sums are doubles, as in VectorDistance: single precision would
;; overflow for large elements and reorder close neighbours.
(module
  (memory (export "memory") 0)

  ;; The dot product, or the squared Euclidean distance, of the probe and the vector at $address.
  ;; $type is 0 for float32, 1 for int8 and 2 for uint8.
  (func (export "compare")
    (param $address i32) (param $probeBytes i32) (param $type i32) (param $isEuclidean i32) (result f64)
    (local $probe i32)
    ;; Four stored elements, and their sums, as two pairs of doubles.
    (local $low v128) (local $high v128)
    (local $lowSum v128) (local $highSum v128)

    (loop $next
      (if (i32.eqz (local.get $type))
        (then
          (local.set $low (f64x2.promote_low_f32x4 (v128.load64_zero (local.get $address))))
          (local.set $high (f64x2.promote_low_f32x4 (v128.load64_zero offset=8 (local.get $address))))
          (local.set $address (i32.add (local.get $address) (i32.const 16))))
        (else
          (local.set $low (v128.load32_zero (local.get $address)))
          (local.set $low
            (i32x4.extend_low_i16x8_s
              (if (result v128) (i32.eq (local.get $type) (i32.const 1))
                (then (i16x8.extend_low_i8x16_s (local.get $low)))
                (else (i16x8.extend_low_i8x16_u (local.get $low))))))
          (local.set $high
            (f64x2.convert_low_i32x4_s
              (i8x16.shuffle 8 9 10 11 12 13 14 15 0 1 2 3 4 5 6 7 (local.get $low) (local.get $low))))
          (local.set $low (f64x2.convert_low_i32x4_s (local.get $low)))
          (local.set $address (i32.add (local.get $address) (i32.const 4)))))

      (if (i32.eqz (local.get $isEuclidean))
        (then
          (local.set $low (f64x2.mul (local.get $low) (v128.load (local.get $probe))))
          (local.set $high (f64x2.mul (local.get $high) (v128.load offset=16 (local.get $probe)))))
        (else
          (local.set $low (f64x2.sub (local.get $low) (v128.load (local.get $probe))))
          (local.set $high (f64x2.sub (local.get $high) (v128.load offset=16 (local.get $probe))))
          (local.set $low (f64x2.mul (local.get $low) (local.get $low)))
          (local.set $high (f64x2.mul (local.get $high) (local.get $high)))))

      (local.set $lowSum (f64x2.add (local.get $lowSum) (local.get $low)))
      (local.set $highSum (f64x2.add (local.get $highSum) (local.get $high)))
      (local.set $probe (i32.add (local.get $probe) (i32.const 32)))
      (br_if $next (i32.lt_u (local.get $probe) (local.get $probeBytes))))

    (f64.add
      (f64.add (f64x2.extract_lane 0 (local.get $lowSum)) (f64x2.extract_lane 1 (local.get $lowSum)))
      (f64.add (f64x2.extract_lane 0 (local.get $highSum)) (f64x2.extract_lane 1 (local.get $highSum)))))

  ;; The dot product of two vectors of int8 elements. $bytes is a multiple of 16.
  (func (export "dotOfBytes") (param $a i32) (param $b i32) (param $bytes i32) (result i32)
    (local $end i32) (local $sum v128)
    (local.set $end (i32.add (local.get $a) (local.get $bytes)))

    (loop $next
      (local.set $sum
        (i32x4.add
          (local.get $sum)
          (i32x4.add
            (i32x4.dot_i16x8_s (v128.load8x8_s (local.get $a)) (v128.load8x8_s (local.get $b)))
            (i32x4.dot_i16x8_s
              (v128.load8x8_s offset=8 (local.get $a))
              (v128.load8x8_s offset=8 (local.get $b))))))
      (local.set $a (i32.add (local.get $a) (i32.const 16)))
      (local.set $b (i32.add (local.get $b) (i32.const 16)))
      (br_if $next (i32.lt_u (local.get $a) (local.get $end))))

    (i32.add
      (i32.add (i32x4.extract_lane 0 (local.get $sum)) (i32x4.extract_lane 1 (local.get $sum)))
      (i32.add (i32x4.extract_lane 2 (local.get $sum)) (i32x4.extract_lane 3 (local.get $sum))))))
