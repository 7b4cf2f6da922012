import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.io.BufferedInputStream;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.io.DecoderFactory;

/** Reads one pair of schemas per line, and writes Apache Avro's result for it. `avroJava.ts` describes both lines. */
@SuppressWarnings("deprecation")
class AvroOracle {
  static final ObjectMapper MAPPER = new ObjectMapper();

  public static void main(String[] args) throws Exception {
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
    for (String line; (line = in.readLine()) != null;) {
      JsonNode pair = MAPPER.readTree(line);
      ObjectNode result = MAPPER.createObjectNode();
      Schema reader = parse(pair.get("reader"), result.putObject("reader"));
      Schema writer = parse(pair.get("writer"), result.putObject("writer"));
      if (reader != null && writer != null) {
        compare(reader, writer, result);
        // Each reader has a bug: the fast one with the default [] in a union, the other with a record inside itself.
        JsonNode payloads = pair.get("payloads");
        String error = read(reader, writer, payloads, true);
        if (error != null && read(reader, writer, payloads, false) != null) result.put("unreadable", error);
      }
      out.println(result);
    }
    out.flush();
  }

  /**
   * Returns a schema's text with each {@code {"type": "Name"}} replaced by {@code "Name"}. Avro rejects the first form
   * since 1.12.2, but stored schemas may contain it. Our parser gets the original, and must give it the same meaning.
   */
  static String textOf(JsonNode source) throws JsonProcessingException {
    String text = source.get("text").asText();
    JsonNode changed = withPlainReferences(MAPPER.readTree(text));
    return changed.equals(MAPPER.readTree(text)) ? text : changed.toString();
  }

  static JsonNode withPlainReferences(JsonNode schema) {
    if (schema instanceof ArrayNode union) {
      for (int i = 0; i < union.size(); i++) union.set(i, withPlainReferences(union.get(i)));
    }
    if (!(schema.path("type") instanceof TextNode type)) return schema;
    switch (type.asText()) {
      case "record", "error" -> schema.path("fields").forEach(field -> replaceIn(field, "type"));
      case "array" -> replaceIn(schema, "items");
      case "map" -> replaceIn(schema, "values");
      case "enum", "fixed", "null", "boolean", "int", "long", "float", "double", "bytes", "string" -> {}
      default -> {
        return type;
      }
    }
    return schema;
  }

  static void replaceIn(JsonNode parent, String key) {
    if (parent instanceof ObjectNode object && object.has(key)) object.set(key, withPlainReferences(object.get(key)));
  }

  static Schema.Parser parserWithReferences(JsonNode source) throws JsonProcessingException {
    Schema.Parser parser = new Schema.Parser().setValidateDefaults(false);
    for (JsonNode reference : source.get("references")) parser.parse(textOf(reference));
    return parser;
  }

  static Schema parse(JsonNode source, ObjectNode result) throws JsonProcessingException {
    try {
      Schema.Parser parser = parserWithReferences(source);
      List<Schema> referenced = new ArrayList<>(parser.getTypes().values());
      Schema schema = parser.parse(textOf(source));
      String text = schema.toString(referenced, false);
      // A registry cannot store a schema whose printed text does not parse, or has another meaning.
      if (!parserWithReferences(source).parse(text).equals(schema)) throw new AvroRuntimeException("Changed: " + text);
      result.put("text", text);
      return schema;
    } catch (RuntimeException error) {
      result.put("error", error.toString());
      return null;
    }
  }

  static String read(Schema reader, Schema writer, JsonNode payloads, boolean fast) {
    try {
      var datumReader = new GenericDatumReader<Object>(writer, reader, new GenericData().setFastReaderEnabled(fast));
      for (JsonNode payload : payloads) {
        // The stream hides the length. Otherwise Avro 1.12.2 compares it with the size of the reader's items, and
        // rejects valid data such as an array of int that is read as an array of double.
        var stream = new BufferedInputStream(new ByteArrayInputStream(payload.binaryValue()));
        datumReader.read(null, DecoderFactory.get().binaryDecoder(stream, null));
      }
      return null;
    } catch (Exception | StackOverflowError error) {
      return error.toString();
    }
  }

  static void compare(Schema reader, Schema writer, ObjectNode result) {
    try {
      var found = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities();
      ArrayNode rules = result.putArray("rules");
      for (var reason : found) {
        // If the writer lacks a field whose type is an enum with a default, Java compares the enum with the record.
        boolean unclear = reason.getReaderFragment().getType() == Schema.Type.ENUM
            && reason.getWriterFragment().getType() == Schema.Type.RECORD;
        rules.add(unclear ? "UNCLEAR" : reason.getType().name());
      }
    } catch (AvroRuntimeException error) {
      if (!error.getMessage().contains("matches multiple fields")) throw error;
      result.put("ambiguous", true);
    }
  }
}
