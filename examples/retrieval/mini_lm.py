"""The embedding model all-MiniLM-L6-v2 in its quantized ONNX form (23 MB), which needs no PyTorch."""

import numpy
import onnxruntime
from huggingface_hub import hf_hub_download
from langchain_core.embeddings import Embeddings
from tokenizers import Padding, Tokenizer, Truncation

MODEL = "Xenova/all-MiniLM-L6-v2"
DIMENSIONS = 384
TOKENS_MAX = 256
BATCH = 32


class MiniLM(Embeddings):
    """The first use downloads the model from Hugging Face. `threads=0` uses every core."""

    def __init__(self, threads=0):
        self.tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json")).compile()
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = threads
        model = hf_hub_download(MODEL, "onnx/model_quantized.onnx")
        self.session = onnxruntime.InferenceSession(model, options, providers=["CPUExecutionProvider"])

    def embed_documents(self, texts):
        return self.embed_array(texts).tolist()

    def embed_query(self, text):
        return self.embed_documents([text])[0]

    def embed_array(self, texts):
        """One row of length 1 for each text."""
        vectors = numpy.empty((len(texts), DIMENSIONS), numpy.float32)
        # A batch is padded to its longest text, so texts of similar length go together.
        order = sorted(range(len(texts)), key=lambda at: len(texts[at]))
        for first in range(0, len(order), BATCH):
            places = order[first : first + BATCH]
            vectors[places] = self._embed_batch([texts[at] for at in places])
        return vectors

    def _embed_batch(self, texts):
        encodings = self.tokenizer.encode_batch(texts, padding=Padding(), truncation=Truncation(TOKENS_MAX))
        ids = numpy.array([encoding.ids for encoding in encodings], numpy.int64)
        mask = numpy.array([encoding.attention_mask for encoding in encodings], numpy.int64)
        inputs = {"input_ids": ids, "attention_mask": mask, "token_type_ids": numpy.zeros_like(ids)}
        sums = (self.session.run(None, inputs)[0] * mask[:, :, None]).sum(axis=1)
        return sums / numpy.linalg.norm(sums, axis=1, keepdims=True)
